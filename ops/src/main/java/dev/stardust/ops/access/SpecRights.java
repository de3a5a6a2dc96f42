package dev.stardust.ops.access;

import dev.stardust.cluster.security.Grants;
import dev.stardust.ops.api.Caller;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SecretReferences;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.network.PublishedPort;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.VolumeMount;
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

    /** Fails unless the caller may give the VM what the change adds. */
    public static void requireChange(Caller caller, ResolvedSpec before, ResolvedSpec after) {
        Set<String> had = missing(caller, before).collect(Collectors.toSet());
        refuse(
                caller,
                "cannot change VM " + after.name(),
                missing(caller, after).filter(Predicate.not(had::contains)));
    }

    /** Whoever controls a guest has its access to the host. */
    static void requireControl(Caller caller, ResolvedSpec vm) {
        refuse(caller, "cannot act inside VM " + vm.name(), missingGrants(caller, vm));
    }

    static boolean mayControl(Caller caller, ResolvedSpec vm) {
        return caller.covers(vm.name()) && missingGrants(caller, vm).findAny().isEmpty();
    }

    /** Fails unless the caller may use this snapshot, base or VM as a source. A snapshot also belongs to the owner of its VM. */
    public static void requireSource(Caller caller, Picture picture, String name) {
        if (name != null
                && picture.find(Kind.SNAPSHOTS, name)
                        .filter(snapshot -> caller.covers(snapshot.spec().name()))
                        .isEmpty()) {
            caller.requireCovered("snapshot, base or VM", name);
        }
    }

    private static void refuse(Caller caller, String what, Stream<String> missing) {
        List<String> all = missing.distinct().toList();
        if (!all.isEmpty()) {
            throw caller.forbidden(what + ", which uses " + String.join(", ", all)
                    + ". Ask an administrator for a token that allows this");
        }
    }

    private static Stream<String> missing(Caller caller, ResolvedSpec vm) {
        Stream<String> foreign = Stream.of(
                        outside(caller, "volume", vm.extras().volumes().stream().map(VolumeMount::name)),
                        outside(
                                caller,
                                "secret",
                                SecretReferences.usesOf(vm).stream().map(SecretUse::secret)),
                        outside(
                                caller,
                                "network",
                                vm.networks().stream()
                                        .filter(nic -> nic.cluster() != null)
                                        .flatMap(nic -> nic.cluster().networks().stream())))
                .flatMap(each -> each);
        return Stream.concat(missingGrants(caller, vm), foreign);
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
        List<String> missing = new ArrayList<>();
        hostPaths(vm)
                .filter(path -> !grants.directories().contains(path.replaceFirst("(?<=.)/+$", "")))
                .forEach(path -> missing.add("the host path " + path + " (--allow-dir)"));
        for (ResolvedSpec.Nic nic : vm.networks()) {
            if (nic.usesNat() && !grants.nat()) {
                missing.add("NAT, which reaches the host (--allow-nat)");
            } else if (nic.bridge() != null && !grants.bridges().contains(nic.bridge())) {
                missing.add("the bridge " + nic.bridge() + " (--allow-bridge)");
            }
            Stream.concat(
                            nic.ports().stream(),
                            nic.cluster() == null
                                    ? Stream.empty()
                                    : nic.cluster().ports().stream().map(PublishedPort::port))
                    .filter(port -> !grants.allowsPort(port.hostPort()))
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

    private static Stream<String> hostPaths(ResolvedSpec vm) {
        Stream<String> boot = Stream.concat(
                        Stream.of(vm.boot().kernel(), vm.boot().initrd()),
                        vm.boot().modules().stream().map(Boot.Loaded::path))
                .filter(file -> file != null && StoredBootFile.named(file).isEmpty());
        return Stream.of(
                        boot,
                        vm.extras().folders().stream().map(FolderMount::folder),
                        vm.workload() == null ? Stream.<String>empty() : vm.workload().secrets().values().stream())
                .flatMap(each -> each);
    }
}
