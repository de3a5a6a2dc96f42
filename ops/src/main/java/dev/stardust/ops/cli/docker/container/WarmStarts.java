package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Records;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.vm.VmLog;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts a container from the snapshot of an equal service that was ready, and has missing snapshots prepared. Thread-safe. */
final class WarmStarts {
    static final int SNAPSHOT_TTL_S = 86_400;
    static final int MAX_SNAPSHOTS = 16;

    private static final Logger LOG = LoggerFactory.getLogger(WarmStarts.class);
    private static final String KIND = "warm-";
    private static final int KEPT_ENTRIES = 100;

    /** The client's own, cold start gets the CPUs first. */
    private static final long DONOR_DELAY_MS = 5_000;

    /** A service that did not become ready, which is not tried again for a day. */
    record Failure(String image, String reason, long timeS) {}

    private final Scope scope;
    private final ApiClient client;
    private final GuestDefaults defaults;
    private final Containers containers;
    private final VmRequests requests;
    private final Machines machines;
    private final StagedFiles files;
    private final Spares spares;
    private final Records<Failure> failures;

    /** The replayed log of each container that started warm. */
    private final Records<DonorLog> logs;

    private final Lane donors = Background.shared().lane("docker-donor");
    private final Map<String, Donor> pending = new ConcurrentHashMap<>();

    // Guarded by this.
    private final Map<String, WarmStatus.Snapshot> snapshots = new LinkedHashMap<>();
    private final Map<String, DonorLog> logsOfSnapshots = new LinkedHashMap<>();
    private final Deque<WarmStatus.Start> starts = new ArrayDeque<>();

    WarmStarts(
            Scope scope,
            GuestDefaults defaults,
            Containers containers,
            VmRequests requests,
            Machines machines,
            StagedFiles files)
            throws IOException {
        this.scope = scope;
        client = scope.client();
        this.defaults = defaults;
        this.containers = containers;
        this.requests = requests;
        this.machines = machines;
        this.files = files;
        spares = new Spares(scope, machines);
        machines.freeCapacityWith(spares::removeAll);
        failures = scope.records("failures", Failure.class);
        logs = scope.records("logs", DonorLog.class);
    }

    /** Creates and starts the container's VM, or returns false if it must start cold. The caller holds its lock. */
    boolean resume(Container container, PortRelay relay) throws IOException {
        Optional<String> reason =
                defaults.warm() ? WarmRules.whyCold(container) : Optional.of("the gateway runs without --warm");
        if (reason.isEmpty()) {
            reason = tryResume(container, relay);
        }
        record(container, reason.isEmpty() ? "warm" : "cold", reason.orElse(""));
        return reason.isEmpty();
    }

    synchronized void record(Container container, String kind, String reason) {
        starts.add(new WarmStatus.Start(container.name, container.vm, container.image(), kind, reason));
        if (starts.size() > KEPT_ENTRIES) {
            starts.remove();
        }
    }

    /** Returns why the start must be cold. */
    private Optional<String> tryResume(Container container, PortRelay relay) throws IOException {
        HostAbilities hosts = HostAbilities.of(scope);
        if (!hosts.networks()) {
            return Optional.of(
                    "no host can join a cluster network, which isolates the VM of a snapshot: see 'stardust doctor'");
        }
        Set<String> own = WarmRules.namesOf(container, container);
        Set<String> named = WarmRules.namedBy(container, containers.all(), files);
        Optional<String> peer =
                named.stream().filter(each -> !own.contains(each)).findFirst();
        if (peer.isPresent()) {
            return Optional.of("its settings or files name " + peer.get() + ", which it may need in order to start");
        }
        ObjectNode vm = requests.of(container, hosts, false);
        ObjectNode shared = vm.deepCopy().remove(WarmRules.OWN_FIELDS);
        // The token keys the hash, so that a snapshot's name cannot confirm a guessed password.
        String name = scope.name(
                KIND,
                client.keyedHash(Json.of(List.of(
                                container.imageId,
                                shared,
                                named,
                                WarmRules.awaitedPorts(container),
                                files.digest(container)))
                        .toString()));
        if (pending.containsKey(name)) {
            return Optional.of("its snapshot is still being prepared");
        }
        Optional<Snapshots.Snapshot> snapshot =
                stored().filter(each -> each.name().equals(name)).findAny();
        if (snapshot.isEmpty()) {
            return Optional.of(prepare(name, container, hosts, named));
        }
        try {
            machines.provision(container, () -> resumeFrom(snapshot.get(), container, vm, relay));
            return Optional.empty();
        } catch (IOException | CliException e) {
            return Optional.of("cannot resume from " + name + ": " + e.getMessage());
        }
    }

    private void resumeFrom(Snapshots.Snapshot snapshot, Container container, ObjectNode vm, PortRelay relay)
            throws IOException {
        vm.retain(WarmRules.OWN_FIELDS).put("base", snapshot.name());
        if (!vm.has("egress")) {
            vm.putArray("egress").add("0.0.0.0/0"); // A copy would inherit the donor's isolation.
        }
        String now = Instant.now().toString();
        String key = snapshot.name() + snapshot.made();
        ObjectNode ofAnyCopy = vm.deepCopy().remove(List.of("name", "labels"));
        String spareKey = key + ofAnyCopy;
        Optional<Spares.Spare> spare = spares.take(spareKey);
        if (spare.isPresent()) {
            container.vm = spare.get().vm();
            relay.adopt(spare.get().forwarder());
        } else {
            machines.run(vm);
            // The replayed log lets a client connect at once, and its timeouts must not include the guest's recovery.
            relay.awaitPath();
        }
        if (WarmRules.takesSpare(container)) {
            spares.replenish(spareKey, ofAnyCopy);
        }
        DonorLog log = cachedLog(key);
        if (log == null) {
            log = DonorLog.readFrom(new GuestFiles(client, container.vm));
            cacheLog(key, log);
        }
        logs.put(container.id, log, !container.ofTest());
        container.resumedAt = now;
        show(snapshot.name(), container.image(), "ready", null);
        if (snapshot.expires() != null
                && Instant.parse(snapshot.expires()).isBefore(Instant.now().plusSeconds(SNAPSHOT_TTL_S - 60L))) {
            Background.shared()
                    .run(
                            "docker-snapshot",
                            () -> client.ask(Snapshots.TTL, new Vms.Ttl(SNAPSHOT_TTL_S), snapshot.name()));
        }
    }

    private synchronized DonorLog cachedLog(String key) {
        return logsOfSnapshots.get(key);
    }

    private synchronized void cacheLog(String key, DonorLog log) {
        putBounded(logsOfSnapshots, key, log, MAX_SNAPSHOTS);
    }

    private synchronized void show(String name, String image, String state, String reason) {
        putBounded(snapshots, name, new WarmStatus.Snapshot(name, image, state, reason), KEPT_ENTRIES);
    }

    private static <T> void putBounded(Map<String, T> map, String key, T value, int limit) {
        map.remove(key);
        map.put(key, value);
        if (map.size() > limit) {
            map.remove(map.keySet().iterator().next());
        }
    }

    /** Queues a donor if possible, and returns why this start is cold. */
    private String prepare(String name, Container container, HostAbilities hosts, Set<String> aliases)
            throws IOException {
        Optional<Failure> failure = failures.find(name)
                .filter(last -> last.timeS() + SNAPSHOT_TTL_S > Instant.now().getEpochSecond());
        if (failure.isPresent()) {
            show(name, container.image(), "failed", failure.get().reason());
            return "it did not become ready on its own: " + failure.get().reason();
        }
        if (pending.size() >= MAX_SNAPSHOTS) {
            return MAX_SNAPSHOTS + " other snapshots are waiting to be prepared";
        }
        Container twin = Donor.twinOf(container, scope, aliases);
        Donor donor = new Donor(client, machines, files, twin, requests.of(twin, hosts, false));
        files.copy(container, twin);
        if (pending.putIfAbsent(name, donor) == null) {
            show(name, container.image(), "preparing", null);
            donors.after(DONOR_DELAY_MS, () -> run(name, donor, container.image()));
        } else {
            files.delete(twin);
        }
        return "no earlier start had this image, these settings and these files";
    }

    private void run(String name, Donor donor, String image) {
        String problem = null;
        try {
            if (stored().noneMatch(each -> each.name().equals(name))) { // Another gateway may have been faster.
                Snapshots.Snapshot snapshot = donor.save(name);
                cacheLog(name + snapshot.made(), donor.log());
                evict();
            }
        } catch (Donor.NotReadyException e) {
            problem = e.getMessage();
            failures.put(name, new Failure(image, problem, Instant.now().getEpochSecond()));
        } catch (IOException | RuntimeException e) {
            problem = Causes.text(e);
        } finally {
            donor.remove();
            pending.remove(name);
        }
        LOG.info("the snapshot {} of {} {}", name, image, problem == null ? "is ready" : "has failed: " + problem);
        show(name, image, problem == null ? "ready" : "failed", problem);
    }

    /** Returns the snapshots of all gateways with this prefix. */
    private Stream<Snapshots.Snapshot> stored() {
        return Stream.of(client.ask(Snapshots.LIST, null))
                .filter(each -> each.name().startsWith(scope.name(KIND)));
    }

    /** A snapshot that a user has protected, or whose time to live is gone, is kept. */
    private Stream<Snapshots.Snapshot> removable() {
        return stored().filter(each -> each.expires() != null && !each.notes().contains(Snapshots.PROTECTED));
    }

    /** Keeps the snapshots that were used last. */
    private void evict() {
        removable()
                .sorted(Comparator.comparing((Snapshots.Snapshot each) -> Instant.parse(each.expires()))
                        .reversed())
                .skip(MAX_SNAPSHOTS)
                .forEach(each -> scope.remove(Snapshots.REMOVE, "", each.name()));
    }

    void removeSnapshots() {
        removable().forEach(each -> scope.remove(Snapshots.REMOVE, "", each.name()));
        failures.clear();
    }

    /** Cancels the snapshots that are not ready, and removes their VMs and the spares. */
    void cancel() {
        spares.close();
        pending.values().forEach(Donor::cancel);
        donors.shutdownAndWait(TimeUnit.MINUTES.toMillis(2));
    }

    List<VmLog.Piece> logOf(Container container) {
        return logs.find(container.id).map(DonorLog::pieces).orElse(List.of());
    }

    void forget(Container container) {
        logs.remove(container.id);
    }

    synchronized WarmStatus status() {
        return new WarmStatus(List.copyOf(snapshots.values()), List.copyOf(starts));
    }
}
