package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.cli.vm.VmLog;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A VM that starts a service only to be saved. It has no published port, no peer and no egress, and the gateway never connects
 * to the service. Its snapshot therefore holds no client's data.
 */
final class Donor {
    private static final String MESSAGE = "warm start of the Docker API";

    private static final Logger LOG = LoggerFactory.getLogger(Donor.class);
    private static final int LIMIT_MINUTES = 10;
    private static final RetryPolicy SAMPLES = RetryPolicy.everyMs(2_000).within(Duration.ofMinutes(LIMIT_MINUTES));

    private static final int MAX_QUIET_SAMPLES = 30;
    private static final int MAX_PROC_BYTES = 4 << 20;

    /** The samples themselves cost an emulated guest about a tenth of its CPU. */
    private static final double QUIET_CPUS = 0.25;

    /** The service does not become ready on its own, so another attempt would not help. */
    static final class NotReadyException extends Exception {
        private static final long serialVersionUID = 1L;

        NotReadyException(String reason) {
            super(reason);
        }
    }

    private final ApiClient client;
    private final Machines machines;
    private final StagedFiles files;
    private final Container twin;
    private final ObjectNode request;
    private final GuestFiles guest;
    private final List<VmLog.Piece> pieces = new ArrayList<>();
    private volatile boolean cancelled;
    private VmLog reader;
    private int quietSamples;
    private long[] lastTicks = {0, 0};

    Donor(ApiClient client, Machines machines, StagedFiles files, Container twin, ObjectNode request) {
        this.client = client;
        this.machines = machines;
        this.files = files;
        this.twin = twin;
        this.request = request;
        guest = new GuestFiles(client, twin.vm);
    }

    /** Returns a container with the same settings that expires, is isolated, and is known to no client. */
    static Container twinOf(Container container, Scope scope, Set<String> aliases) {
        Container twin = new Container();
        twin.id = Scope.newId();
        twin.name = twin.id;
        twin.vm = scope.name("donor-", twin.id.substring(0, 8));
        twin.imageId = container.imageId;
        twin.config = container.config.deepCopy();
        twin.config.putObject("Labels").put(Container.TEST_LABEL, "true");
        twin.hostConfig = container.hostConfig.deepCopy().without("RestartPolicy");
        twin.networks = Map.of(DockerNetworks.OF_DONORS, List.copyOf(aliases));
        return twin;
    }

    Snapshots.Snapshot save(String name) throws IOException, NotReadyException {
        requireWanted();

        machines.boot(twin, request);
        files.unpack(twin, guest, true);
        client.ask(Vms.RELEASE, null, twin.vm);
        reader = new VmLog(client, twin.vm, new VmLog.Selection(null, false, false), -1);
        Retry samples = SAMPLES.start();
        Retry attempts = RetryPolicy.IMMEDIATE.start();
        do {
            awaitReady(samples);
            log().writeTo(guest);
            Snapshots.Snapshot snapshot = Jobs.result(
                    client,
                    Snapshots.CREATE,
                    new Snapshots.Create(name, MESSAGE, false, null, null, null, null, null, WarmStarts.SNAPSHOT_TTL_S),
                    "",
                    twin.vm);
            boolean complete = false;
            try {
                complete = !readLog(); // A line from before the snapshot would be missing in every copy.
            } finally {
                if (!complete) {
                    client.ask(Snapshots.REMOVE, null, name);
                }
            }
            if (complete) {
                return snapshot;
            }
        } while (attempts.pause());
        throw new NotReadyException("its log does not pause long enough for a snapshot");
    }

    private void awaitReady(Retry samples) throws IOException, NotReadyException {
        String awaited = "its start";
        while (samples.pause()) {
            requireWanted();
            Vms.Vm vm = requireRunning();
            try {
                awaited = awaited(vm);
            } catch (IOException | CliException e) {
                // The command may have exited meanwhile, which the next sample shows.
                awaited = "its guest agent (" + e.getMessage() + ")";
            }
            if (awaited == null) {
                return;
            }
        }
        throw new NotReadyException("the gateway waited " + LIMIT_MINUTES + " minutes for " + awaited);
    }

    private Vms.Vm requireRunning() throws IOException, NotReadyException {
        Vms.Vm vm = client.ask(Vms.GET, null, twin.vm).vm();
        if (vm.state().equals("ended") && vm.exitCode() != null) {
            throw new NotReadyException("it exited with code " + vm.exitCode() + " when it ran without a network");
        }
        if (StoppedStates.has(vm.state()) || vm.state().equals("lost")) {
            throw new IOException("its VM is " + vm.state() + ": " + vm.reason());
        }

        return vm;
    }

    /** Returns what the service still lacks, or null if it is ready. */
    private String awaited(Vms.Vm vm) throws IOException, NotReadyException {
        boolean printed = readLog();
        if (twin.hasHealthCheck()) {
            return "healthy".equals(vm.health()) ? null : "its health check to pass";
        }
        long[] ticks = ticks(text("/proc/stat"));
        boolean busy = ticks[0] - lastTicks[0] > QUIET_CPUS * (ticks[1] - lastTicks[1]);
        lastTicks = ticks;
        if (printed || busy) {
            quietSamples = 0;
            return printed ? "its log to pause" : "its CPU to become idle";
        }
        Set<Integer> listening = listeningPorts(text("/proc/net/tcp") + text("/proc/net/tcp6"));
        List<Integer> ports = WarmRules.awaitedPorts(twin);
        boolean ready = PortRelay.wantedBy(twin).isEmpty()
                ? ports.stream().anyMatch(listening::contains)
                : listening.containsAll(ports);
        if (!ready && ++quietSamples == MAX_QUIET_SAMPLES) {
            throw new NotReadyException("it has been idle for a minute, and does not listen on the ports " + ports);
        }
        return ready ? null : "the ports " + ports + " to listen";
    }

    private String text(String path) throws IOException {
        return new String(guest.read(path, MAX_PROC_BYTES), StandardCharsets.ISO_8859_1);
    }

    /** Returns the busy time of all CPUs, including their waits for disks, and the elapsed time, from {@code /proc/stat}. */
    static long[] ticks(String stat) throws IOException {
        Matcher line = Pattern.compile("cpu +((?:[0-9]{1,15} ){7})").matcher(stat);
        if (!line.lookingAt()) {
            throw new IOException("/proc/stat has an unknown format");
        }
        long[] columns =
                Stream.of(line.group(1).split(" ")).mapToLong(Long::parseLong).toArray();
        long total = Arrays.stream(columns).sum();
        long cpus = Math.max(
                1, stat.lines().filter(each -> each.matches("cpu[0-9]+ .*")).count());
        return new long[] {total - columns[3], total / cpus};
    }

    static Set<Integer> listeningPorts(String tables) {
        return Pattern.compile("(?m)^ *[0-9]+: [0-9A-F]+:([0-9A-F]{4}) [0-9A-F:]+ 0A ")
                .matcher(tables)
                .results()
                .map(row -> Integer.parseInt(row.group(1), 16))
                .collect(Collectors.toSet());
    }

    /** Returns whether the log has grown. */
    private boolean readLog() throws NotReadyException {
        int before = pieces.size();
        reader.read(pieces::add);
        if (pieces.stream().mapToLong(piece -> piece.text().length()).sum() > DonorLog.MAX_CHARACTERS) {
            throw new NotReadyException("its log is too long to replay");
        }
        return pieces.size() > before;
    }

    DonorLog log() {
        return new DonorLog(List.copyOf(pieces));
    }

    void cancel() {
        cancelled = true;
    }

    private void requireWanted() throws IOException {
        if (cancelled) {
            throw new InterruptedIOException("the gateway is stopping");
        }
    }

    void remove() {
        try {
            files.delete(twin);
            machines.remove(twin.vm);
        } catch (IOException | CliException e) {
            LOG.info("cannot remove VM {}, which will expire: {}", twin.vm, e.getMessage());
        }
    }
}
