package dev.stardust.ops.cluster.status;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The checks of {@code stardust doctor} and the dashboard that repeat the problems which other status commands show. They make the same
 * requests as those commands, and report warnings, because the cluster itself works.
 */
public final class StatusChecks {
    /** A cluster may have thousands of VMs with the same problem. */
    private static final int LISTED = 10;

    /** The default size of a VM. */
    private static final int DEFAULT_VM_MIB = 256;

    private static final int FULL_PERCENT = 90;

    private record Problem(String message, String fix) {}

    /** Sends a request without a body. */
    public interface Api {
        /** Fails with a {@link ClusterException}. */
        <R> R get(Operation<Void, R> operation);

        /** Whether the caller may send this request. The other checks are left out. */
        default boolean allows(Operation<Void, ?> operation) {
            return true;
        }

        /** Whether the caller may see the VM, deployment or volume of this name. */
        default boolean shows(String name) {
            return true;
        }
    }

    private final Api api;
    private final List<Finding> findings = new ArrayList<>();

    /** {@link ClusterChecks#absent} reports the hosts that are down, together with these VMs and volumes. */
    private final Set<String> downHosts = new HashSet<>();

    private final Set<String> affectedVms = new HashSet<>();
    private final Set<String> affectedVolumes = new HashSet<>();

    private StatusChecks(Api api) {
        this.api = api;
    }

    /**
     * Runs the checks that the caller may run.
     *
     * @param up the {@code stardust up} command for this host
     */
    public static List<Finding> all(Api api, String up) {
        StatusChecks checks = new StatusChecks(api);
        checks.check("hosts", "node ls", Nodes.HOSTS, checks::hosts);
        checks.check("kernel", "kernel ls", Images.KERNELS, kernels -> kernel(kernels, up));
        checks.check("vms", "ps -a", Vms.LIST, vms -> Stream.of(vms)
                .filter(vm -> api.shows(vm.name()) && !checks.affectedVms.contains(vm.name()))
                .flatMap(StatusChecks::vm));
        checks.check("deployments", "deployment ls", Deployments.LIST, checks::deployments);
        checks.check("volumes", "volume ls", Volumes.LIST, checks::volumes);
        checks.check("space", "volume ls", Usage.FILE_SYSTEMS, checks::fileSystems);
        checks.check("ingress", "ingress ls", Ingress.STATUS, status -> status.problems().stream()
                .filter(problem -> problem.deployment() == null || api.shows(problem.deployment()))
                .map(problem -> new Problem(problem.message(), problem.fix())));
        checks.check("tiers", "tier status", Tiers.STATUS, checks::tiers);
        checks.check("buckets", "cluster buckets ls", Buckets.LIST, StatusChecks::buckets);
        checks.check("encryption", "cluster encrypt --status", Encryption.STATUS, checks::encryption);
        checks.check("usage", "df", Usage.GET, space -> space.warnings().stream()
                .filter(warning ->
                        checks.downHosts.stream().noneMatch(host -> warning.startsWith(Usage.uncounted(host))))
                .map(warning -> new Problem(warning, "stardust df")));
        return checks.findings;
    }

    private <R> void check(
            String name, String command, Operation<Void, R> operation, Function<R, Stream<Problem>> inspect) {
        if (!api.allows(operation)) {
            return;
        }
        List<Problem> problems;
        try {
            problems = inspect.apply(api.get(operation)).toList();
        } catch (ClusterException e) {
            problems = List.of(new Problem("not checked: " + e.getMessage(), "stardust " + command));
        }
        if (problems.isEmpty()) {
            findings.add(Finding.ok(name, "'stardust " + command + "' shows no problem"));
        }
        problems.stream()
                .limit(LISTED)
                .forEach(problem -> findings.add(Finding.warning(name, problem.message(), problem.fix())));
        if (problems.size() > LISTED) {
            findings.add(Finding.warning(name, "and " + (problems.size() - LISTED) + " more", "stardust " + command));
        }
    }

    private Stream<Problem> hosts(Nodes.Host[] hosts) {
        for (Nodes.Host host : hosts) {
            if (host.outage() != null) {
                downHosts.add(host.name());
                affectedVms.addAll(host.outage().vms());
                affectedVolumes.addAll(host.outage().unavailableVolumes());
                affectedVolumes.addAll(host.outage().degradedVolumes());
            }
        }
        List<Nodes.Host> alive =
                Stream.of(hosts).filter(host -> host.state().equals("alive")).toList();
        List<Problem> problems = new ArrayList<>();
        for (Nodes.Host host : alive) {
            if (!host.reason().isEmpty()) {
                problems.add(new Problem(
                        host.name() + " accepts no new VMs: " + host.reason(),
                        "stardust node ready " + host.name()
                                + "  # if it is drained; otherwise free disk space or memory there"));
            }
        }
        if (alive.stream().allMatch(host -> host.freeMib() < DEFAULT_VM_MIB)) {
            problems.add(new Problem(
                    "no host has " + DEFAULT_VM_MIB + " MiB of memory left for a VM of the default size",
                    "stardust node ls  # add a host, or raise a node's --memory-mib"));
        }
        return problems.stream();
    }

    private static Stream<Problem> kernel(Images.Kernel[] kernels, String up) {
        return Stream.of(kernels).anyMatch(Images.Kernel::isDefault)
                ? Stream.empty()
                : Stream.of(new Problem(
                        "the cluster has no default kernel, so OCI images cannot run as VMs",
                        kernels.length == 0 ? up : "stardust kernel set-default " + kernels[0].name()));
    }

    /** The reason of a running VM is a warning, or names what the VM waits for. */
    private static Stream<Problem> vm(Vms.Vm vm) {
        String reason = Objects.requireNonNullElse(vm.reason(), "");
        if (vm.job() != null && !vm.state().equals("running")) {
            return Stream.empty(); // Its deployment reports a failed or overdue job.
        }
        // A deployment reports its own crashes, and a VM without a restart policy may be a finished command.
        if (vm.crash() != null && vm.restart() != null && vm.deployment().isEmpty()) {
            return Stream.of(new Problem(vm.name() + " " + vm.crash(), "stardust logs " + vm.name()));
        }
        boolean running = vm.state().equals("running");
        boolean unhealthy = running && "unhealthy".equals(vm.health());
        return unhealthy
                        || (running && !reason.isEmpty())
                        || Set.of("failed", "lost", "unknown").contains(vm.state())
                ? Stream.of(new Problem(
                        vm.name() + " " + predicate(unhealthy ? "unhealthy" : vm.state())
                                + (reason.isEmpty() ? "" : ": " + reason),
                        "stardust explain " + vm.name()))
                : Stream.empty();
    }

    private static String predicate(String state) {
        return (state.equals("failed") ? "has " : "is ") + state;
    }

    private Stream<Problem> deployments(Deployments.Summary[] deployments) {
        if (Stream.of(deployments).anyMatch(deployment -> deployment.state() == null)) {
            return Stream.of(new Problem(
                    "not checked: the node is too old to report the status of deployments. Upgrade the node",
                    "stardust deployment ls"));
        }
        return Stream.of(deployments)
                .filter(deployment -> ("degraded".equals(deployment.state()) || "failed".equals(deployment.state()))
                        && api.shows(deployment.name()))
                .map(deployment -> new Problem(
                        deployment.name() + " " + predicate(deployment.state()) + ": " + deployment.cause(),
                        "stardust deployment inspect " + deployment.name()));
    }

    private Stream<Problem> volumes(Volumes.Volume[] volumes) {
        return Stream.of(volumes)
                .filter(volume -> api.shows(volume.name())
                        && !affectedVolumes.contains(volume.name())
                        && volume.copies() != null
                        && Set.of("unavailable", "degraded")
                                .contains(volume.copies().state()))
                .map(volume -> new Problem(
                        volume.name() + " is " + volume.copies().state() + ": "
                                + volume.copies().reason(),
                        "stardust volume inspect " + volume.name()));
    }

    private Stream<Problem> fileSystems(Usage.FileSystem[] all) {
        return Stream.of(all)
                .filter(each -> api.shows(each.name()) && each.usedPercent() >= FULL_PERCENT)
                .map(each -> each.kind().equals("volume")
                        ? new Problem(
                                "volume " + each.name() + " is " + each.usedPercent() + "% full",
                                "stardust volume resize " + each.name() + " SIZE  # or delete files")
                        : new Problem(
                                "the root disk of " + each.name() + " is " + each.usedPercent() + "% full",
                                "stardust update " + each.name() + " --disk-size SIZE  # or delete files"));
    }

    private Stream<Problem> tiers(Tiers.Status status) {
        List<String> problems = new ArrayList<>();
        for (Tiers.Host host : status.hosts()) {
            if (!host.problem().isEmpty() && !downHosts.contains(host.name())) {
                problems.add(host.name() + ": " + host.problem());
            }
            host.tiers().stream()
                    .filter(tier -> !tier.problem().isEmpty())
                    .forEach(tier -> problems.add(tier.tier() + " of " + host.name() + ": " + tier.problem()));
        }
        return problems.stream().map(text -> new Problem(text, "stardust tier status"));
    }

    private static Stream<Problem> buckets(Buckets.UsedBucket[] buckets) {
        return Stream.of(buckets)
                .filter(bucket -> !bucket.problem().isEmpty())
                .map(bucket -> new Problem(bucket.name() + ": " + bucket.problem(), "stardust cluster buckets ls"));
    }

    /** While encryption is off, a host's problem only explains why it could not be turned on. */
    private Stream<Problem> encryption(Encryption.ClusterProgress cluster) {
        List<Problem> problems = new ArrayList<>();
        if (cluster.state().equals(Encryption.CONVERTING)) {
            problems.add(new Problem("the encryption is not finished", "stardust cluster encrypt"));
        }
        for (Encryption.HostProgress host : cluster.hosts()) {
            if (!host.state().equals(Encryption.OFF) && !downHosts.contains(host.name())) {
                Stream.concat(Stream.ofNullable(host.problem()), host.warnings().stream())
                        .forEach(text -> problems.add(
                                new Problem(host.name() + ": " + text, "stardust cluster encrypt --status")));
            }
        }
        return problems.stream();
    }
}
