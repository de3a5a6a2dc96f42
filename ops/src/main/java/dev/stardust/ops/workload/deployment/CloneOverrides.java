package dev.stardust.ops.workload.deployment;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.CloneSettings.Restored;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Turns the options of a deploy into those of a clone or a restored copy. A confined copy keeps its ports and host names, and gets free ones for those that are new in its file. */
public final class CloneOverrides {
    /** Below the kernel's ephemeral ports. */
    private static final int FIRST_PORT = 20_000;

    private static final int PORTS = 10_000;

    static final String SET_PREVIEWS = "An administrator adds '--previews DOMAIN' to 'stardust ingress enable'";

    private CloneOverrides() {}

    /**
     * Returns the revision unchanged unless it is deployed to a copy.
     *
     * @param unconfined whether the request lifts the confinement of a restored copy
     */
    static Revision forDeploy(ClusterState state, Revision given, String text, boolean unconfined, Caller caller) {
        if (state.all(Kind.CLONES).isEmpty() && !unconfined) {
            return given;
        }
        DeployOverrides asked = given.overridesOrNone();
        String name =
                SpecParser.parse(given.file(), text, given.counts(), asked).name();
        CloneSettings had = CloneEntry.settingsOf(state, name).orElse(null);
        if (unconfined && (had == null || had.restored() == null)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot deploy " + name
                            + " with --unconfined: it was not restored with 'cluster restore --as'. Omit the option, or name the restored copy with --name");
        }
        if (had == null) {
            return given;
        }
        return given.overriding(
                unconfined || !had.confines()
                        ? new DeployOverrides(name, asked.ports(), asked.network(), had.unconfined())
                        : completed(state, given, text, name, had, asked.ports(), caller));
    }

    /**
     * Returns the options of a deployment that is restored under another name. A repeated restore keeps those of the first.
     *
     * @param file the last revision of the original
     * @param readable whether the revision has a valid file
     */
    public static DeployOverrides ofRestored(
            ClusterState state, Revision file, boolean readable, String original, String name, Caller caller) {
        CloneSettings settings = CloneEntry.settingsOf(state, name)
                .filter(had -> had.restored() == Restored.CONFINED)
                .orElseGet(() ->
                        new CloneSettings(originals(file, original), false, Map.of(), Set.of(), Restored.CONFINED));
        return readable
                ? completed(state, file, file.text(), name, settings, Map.of(), caller)
                : new DeployOverrides(name, null, file.overridesOrNone().network(), settings);
    }

    /** Returns the deployments from which a copy of {@code original} descends. */
    static List<String> originals(Revision file, String original) {
        return Stream.concat(
                        Stream.ofNullable(file.overridesOrNone().cloned()).flatMap(had -> had.originals().stream()),
                        Stream.of(original))
                .distinct()
                .toList();
    }

    /** Describes the confinement of a restored copy, and how to lift it. */
    public static String confinementOf(String name) {
        return name
                + " is a confined copy: it has its own networks, cannot reach the outside, publishes ports only on loopback unless --port maps them, has no HTTP routes, has no NAT or bridged interfaces, and runs no scheduled jobs."
                + " To lift that, deploy its file with '--name " + name + " --unconfined'";
    }

    /** Returns why a clone has no URL although its file has routes. */
    static Optional<String> whyNoUrl(Revision file) {
        CloneSettings settings = file.overridesOrNone().cloned();
        if (settings == null
                || settings.restored() != null
                || (settings.previews() != null && !settings.previews().names().isEmpty())) {
            return Optional.empty();
        }
        return file.overriding(new DeployOverrides(null, null, file.overrides().network()))
                .parsed()
                .filter(plain ->
                        plain.vms().stream().anyMatch(vm -> !vm.rules().http().isEmpty()))
                .map(routed -> file.overrides().name() + " has no URL: the ingress has no previews domain. "
                        + SET_PREVIEWS + ". Then deploy to the clone");
    }

    /** Adds {@link #confinementOf} or {@link #whyNoUrl} to the result of a deploy. */
    public static Plan withConfinement(Plan plan, Revision deployed) {
        CloneSettings settings = deployed.overridesOrNone().cloned();
        Optional<String> note = settings != null && settings.restored() == Restored.CONFINED
                ? Optional.of(confinementOf(plan.deployment()))
                : whyNoUrl(deployed);
        return note.isEmpty()
                ? plan
                : plan.withNews(Stream.concat(Stream.ofNullable(plan.news()).flatMap(List::stream), note.stream())
                        .toList());
    }

    /** @param chosen the user's host port for some ports of the file */
    static DeployOverrides completed(
            ClusterState state,
            Revision file,
            String text,
            String name,
            CloneSettings had,
            Map<Integer, Integer> chosen,
            Caller caller) {
        String network = file.overridesOrNone().network();
        DeploymentSpec plain =
                SpecParser.parse(file.file(), text, file.counts(), new DeployOverrides(null, null, network));
        Set<Integer> inFile = plain.vms().stream()
                .flatMap(vm -> vm.networks().stream())
                .filter(nic -> nic.cluster() != null)
                .flatMap(nic -> nic.cluster().ports().stream())
                .map(port -> port.port().hostPort())
                .collect(Collectors.toCollection(TreeSet::new));
        for (int port : chosen.keySet()) {
            if (!inFile.contains(port)) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "cannot map port " + port + ": no VM of the file publishes it on a cluster network");
            }
        }
        Map<Integer, Integer> ports = new TreeMap<>(had.ports());
        ports.putAll(chosen);
        for (int port : inFile) {
            if (!ports.containsKey(port)) {
                ports.put(port, freePort(state, name + port, Set.copyOf(ports.values()), caller));
            }
        }
        Set<Integer> exposed = new TreeSet<>(had.exposed());
        exposed.addAll(chosen.keySet());
        CloneSettings settings = new CloneSettings(had.originals(), had.egress(), ports, exposed, had.restored());
        return withPreviews(state, file, text, new DeployOverrides(name, null, network, settings), had.previews());
    }

    /** Returns the options of a clone with these previews, which get a name for each name in the file. They may be null. */
    static DeployOverrides withPreviews(
            ClusterState state, Revision file, String text, DeployOverrides clone, CloneSettings.Previews previews) {
        if (previews == null) {
            return clone;
        }
        // An entry that is scaled to 0 needs its name when it is scaled up.
        Map<String, Integer> counts = new TreeMap<>(file.counts());
        counts.replaceAll((entry, count) -> Math.max(count, 1));
        DeploymentSpec plain =
                SpecParser.parse(file.file(), text, counts, new DeployOverrides(null, null, clone.network()));
        Map<String, String> names = PreviewNames.of(state, plain, clone.name(), previews.names());
        return new DeployOverrides(
                clone.name(), clone.ports(), clone.network(), clone.cloned().withPreviews(previews.withNames(names)));
    }

    static Optional<CloneSettings.Previews> previewsOf(Revision file) {
        return Optional.ofNullable(file)
                .map(some -> some.overridesOrNone().cloned())
                .map(CloneSettings::previews);
    }

    /** The search starts at a port that depends on the name, so that concurrent clones differ, and a plan shows what its deploy does. */
    private static int freePort(ClusterState state, String seed, Set<Integer> taken, Caller caller) {
        int start = Sha256.of(seed).hashCode() % PORTS;
        IntStream preferred = IntStream.range(0, PORTS).map(step -> FIRST_PORT + Math.floorMod(start + step, PORTS));
        return IntStream.concat(preferred, IntStream.range(1 << 10, 1 << 16))
                .filter(port -> caller.isAdministrator() || caller.grants().allowsPort(port))
                .filter(port -> !taken.contains(port) && !state.index().isPublished(port) && canListen(port))
                .findFirst()
                .orElseThrow(
                        () -> new ClusterException(
                                ErrorCode.REFUSED,
                                "no port that this token may use is free for the clone: ask an administrator for a token with more ports (--allow-ports)"));
    }

    private static boolean canListen(int port) {
        try (ServerSocket socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            return socket.isBound();
        } catch (IOException e) {
            return false;
        }
    }
}
