package dev.stardust.ops.api.rights;

import dev.stardust.cluster.security.Grants;
import dev.stardust.ops.api.Caller;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Checks the resolved settings of a VM against the rights of a token. Has no side effects. */
public final class SpecRights {
    private SpecRights() {}

    /** Fails unless the caller may create a VM with these settings. */
    public static void require(Caller caller, ResolvedSpec vm) {
        caller.requireCovered("VM name", vm.name());
        refuse(caller, "cannot run VM " + vm.name(), missing(caller, vm));
    }

    /** Fails unless the caller may create a VM with these settings and HTTP routes. */
    public static void require(Caller caller, VmEntry vm) {
        require(caller, vm.spec());
        requireRoutes(caller, vm.spec().name(), vm.ruled());
    }

    /** Fails unless the caller has a grant for each host name of the VM. */
    public static void requireRoutes(Caller caller, String vm, RunPolicy rules) {
        refuse(caller, "cannot run VM " + vm, missingDomains(caller, rules));
    }

    private static Stream<String> missingDomains(Caller caller, RunPolicy rules) {
        return rules.http().stream()
                .flatMap(route -> route.hosts().stream())
                .filter(host -> !caller.isAdministrator() && !caller.grants().allowsHost(host))
                .map(host -> "the host name " + host + " (--allow-domain)");
    }

    /** Fails unless the caller may give the VM what the change adds. */
    public static void requireChange(Caller caller, ResolvedSpec before, ResolvedSpec after) {
        Set<String> had = missing(caller, before).collect(Collectors.toSet());
        refuse(
                caller,
                "cannot change VM " + after.name(),
                missing(caller, after).filter(Predicate.not(had::contains)));
    }

    /** Whoever controls a guest has its access to the host, and its volumes, secrets and networks. */
    public static void requireControl(Caller caller, ResolvedSpec vm) {
        refuse(caller, "cannot act inside VM " + vm.name(), missing(caller, vm));
    }

    /** Whoever controls a guest also receives the requests for its host names. */
    public static void requireControl(Caller caller, VmEntry vm) {
        requireControl(caller, vm.spec());
        refuse(caller, "cannot act inside VM " + vm.spec().name(), missingDomains(caller, vm.ruled()));
    }

    static boolean mayControl(Caller caller, ResolvedSpec vm) {
        return caller.covers(vm.name()) && missing(caller, vm).findAny().isEmpty();
    }

    /** Fails unless the caller owns this snapshot, base or VM. A snapshot also belongs to the owner of its VM. */
    public static void requireOwned(Caller caller, ClusterState state, String name) {
        if (name != null
                && state.find(Kind.SNAPSHOTS, name)
                        .filter(snapshot -> caller.covers(snapshot.spec().name()))
                        .isEmpty()) {
            caller.requireCovered("snapshot, base or VM", name);
        }
    }

    /** Fails unless the caller may read the content of this snapshot or base, which may be null. */
    public static void requireSource(Caller caller, ClusterState state, String name) {
        if (name == null) {
            return;
        }
        requireOwned(caller, state, name);
        // The names in a bundle refer to no object of this cluster.
        state.find(Kind.SNAPSHOTS, name)
                .filter(snapshot -> !snapshot.has(SnapshotEntry.IMPORTED))
                .ifPresent(snapshot -> requireContent(caller, "snapshot " + name, snapshot.spec()));
        state.find(Kind.BASES, name)
                .map(base -> ResolvedSpec.builder()
                        .name(name)
                        .boot(base.boot())
                        .workload(base.workload())
                        .build())
                .ifPresent(base -> requireContent(caller, "base " + name, base));
    }

    /** Fails unless the caller may read the content of this snapshot, or else of the VM of that name. */
    public static void requireCloneSource(Caller caller, ClusterState state, String name) {
        if (state.find(Kind.SNAPSHOTS, name).isPresent()) {
            requireSource(caller, state, name);
        } else {
            requireSourceVm(caller, state, name);
        }
    }

    /** Fails unless the caller may read the memory and the disks of this VM. */
    public static void requireSourceVm(Caller caller, ClusterState state, String name) {
        caller.requireCovered("VM", name);
        state.find(Kind.VMS, name).ifPresent(vm -> requireContent(caller, "VM " + name, vm.spec()));
    }

    /** Memory and disks can hold whatever the guest could read, even if a copy gets other settings. */
    private static void requireContent(Caller caller, String source, ResolvedSpec vm) {
        refuse(
                caller,
                "cannot use the content of " + source,
                Stream.concat(missingPaths(caller, vm), foreignData(caller, vm)));
    }

    private static void refuse(Caller caller, String what, Stream<String> missing) {
        List<String> all = missing.distinct().toList();
        if (!all.isEmpty()) {
            throw caller.forbidden(what + ", which uses " + String.join(", ", all)
                    + ". Ask an administrator for a token that allows this");
        }
    }

    private static Stream<String> missing(Caller caller, ResolvedSpec vm) {
        Stream<String> networks = vm.networks().stream()
                .filter(nic -> nic.cluster() != null)
                .flatMap(nic -> nic.cluster().networks().stream());
        return Stream.of(missingGrants(caller, vm), foreignData(caller, vm), outside(caller, "network", networks))
                .flatMap(each -> each);
    }

    private static Stream<String> foreignData(Caller caller, ResolvedSpec vm) {
        Stream<String> shared =
                vm.extras().shares().stream().flatMap(share -> Stream.of(share.volume(), share.server()));
        return Stream.concat(
                outside(
                        caller,
                        "volume",
                        Stream.concat(vm.extras().volumes().stream().map(VolumeMount::name), shared)),
                outside(caller, "secret", SecretReferences.usesOf(vm).stream().map(SecretUse::secret)));
    }

    private static Stream<String> outside(Caller caller, String kind, Stream<String> names) {
        return names.filter(name -> !caller.covers(name))
                .map(name -> "the " + kind + " " + name + " (its name does not start with '" + caller.prefix() + "')");
    }

    private static Stream<String> missingGrants(Caller caller, ResolvedSpec vm) {
        if (caller.isAdministrator()) {
            return Stream.empty();
        }
        Grants grants = caller.grants();
        List<String> missing = new ArrayList<>(missingPaths(caller, vm).toList());
        for (ResolvedSpec.Nic nic : vm.networks()) {
            if (nic.usesNat() && !grants.nat()) {
                missing.add("NAT, which reaches the host (--allow-nat)");
            } else if (nic.bridge() != null && !grants.bridges().contains(nic.bridge())) {
                missing.add("the bridge " + nic.bridge() + " (--allow-bridge)");
            }
            nic.published().stream()
                    .map(PublishedPort::port)
                    // The scheduler is offered only granted ports to choose from.
                    .filter(port -> !port.wantsFreePort() && !grants.allowsPort(port.hostPort()))
                    .forEach(port -> missing.add("the host port " + port.hostPort() + " (--allow-ports)"));
        }
        if (!vm.hypervisor().driver().has(Capability.BOOTS_KERNEL) && !grants.containers()) {
            missing.add("the host's kernel, as a container (--allow-containers)");
        }
        if (vm.extras().vsock()) {
            missing.add("vsock (only for administrators)");
        }
        return missing.stream();
    }

    /** Fails unless the caller's VMs may share this directory of a host. */
    public static void requireDirectory(Caller caller, String path) {
        if (!mayUse(caller, path)) {
            throw caller.forbidden("cannot share the directory " + path.replaceAll("\\p{Cntrl}", "?")
                    + ". Ask an administrator for a token with --allow-dir for exactly this path, or use a volume"
                    + " ('-v NAME:/path') and 'stardust cp'");
        }
    }

    private static boolean mayUse(Caller caller, String path) {
        return caller.isAdministrator() || caller.grants().directories().contains(path.replaceFirst("(?<=.)/+$", ""));
    }

    private static Stream<String> missingPaths(Caller caller, ResolvedSpec vm) {
        return hostPaths(vm)
                .filter(path -> !mayUse(caller, path))
                .map(path -> "the host path " + path + " (--allow-dir)");
    }

    private static Stream<String> hostPaths(ResolvedSpec vm) {
        Stream<String> boot = Stream.concat(
                        Stream.of(vm.boot().kernel(), vm.boot().initrd()),
                        vm.boot().modules().stream().map(Boot.Loaded::path))
                .filter(file -> file != null && StoredBootFile.named(file).isEmpty());
        return Stream.of(
                        boot,
                        vm.extras().folders().stream().map(BindMount::folder),
                        vm.workload() == null ? Stream.<String>empty() : vm.workload().secrets().values().stream())
                .flatMap(each -> each);
    }
}
