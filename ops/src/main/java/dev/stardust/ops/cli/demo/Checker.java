package dev.stardust.ops.cli.demo;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.setup.local.LocalNode;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Verifies the demo's claims against independent evidence: processes and threads in {@code /proc}, the guests' serial
 * output, files and digests. The cluster's own records are used only for claims about those records.
 */
public final class Checker {
    private static final int WATCH_MS = 4_000;
    /** Each of the three hosts should store a third of all bytes. The margin allows for uneven hashing. */
    private static final double MIN_SPREAD_SHARE = 0.2;

    private final Expectation expected;
    private final ApiClient api;

    /**
     * Creates a checker.
     *
     * @param expected the expected final state
     * @param api a running node, for the claims about the output of {@code ps}
     */
    public Checker(Expectation expected, ApiClient api) {
        this.expected = expected;
        this.api = api;
    }

    /** Checks all claims. This takes a few seconds, because it watches the guests' heartbeats. */
    public List<Claim> check() {
        Map<String, Heartbeat> before = heartbeats();
        sleep(WATCH_MS);
        Map<String, Heartbeat> after = heartbeats();
        List<Claim> claims = new ArrayList<>();
        claims.add(nodeProcesses());
        claims.add(imageSpread());
        claims.add(digests());
        claims.add(oneGuestEach());
        claims.add(working(before, after));
        claims.add(checksRight(after));
        claims.add(migratedKeptCounting(after));
        claims.add(migratedDiskKept(after));
        claims.add(sourceIsClean());
        claims.add(guestsOutlivedTheirNode());
        claims.add(nodeReattached());
        claims.add(lostAreGone());
        claims.add(lostAreReported());
        return claims;
    }

    private Claim nodeProcesses() {
        List<String> wrong = new ArrayList<>();
        expected.nodes().forEach((name, data) -> {
            int count = ProcessTable.of(LocalNode.NODE_MAIN, Path.of(data)).size();
            int wanted = name.equals(expected.dead()) ? 0 : 1;
            if (count != wanted) {
                wrong.add(name + " has " + count + " node processes, not " + wanted);
            }
        });
        return Claim.of("one node process runs on every host that was not killed", wrong, "counted in /proc");
    }

    /** Uses the sizes right after the import. Later, hosts also hold chunks that they fetched for their guests. */
    private Claim imageSpread() {
        Map<String, Long> now = segmentBytes(expected.nodes());
        Map<String, Long> atImport = expected.segmentBytesAtImport();
        long all = atImport.values().stream().mapToLong(Long::longValue).sum();
        List<String> wrong = new ArrayList<>();
        for (String name : expected.nodes().keySet()) {
            long share = atImport.getOrDefault(name, 0L);
            if (share < all * MIN_SPREAD_SHARE || share == 0) {
                wrong.add(name + " held " + share + " of " + all + " bytes after the import");
            }
            if (now.get(name) < share) {
                wrong.add(name + " holds " + now.get(name) + " bytes, after the import it held " + share);
            }
        }
        return Claim.of(
                "the image's chunks are spread over all three hosts", wrong, atImport + " bytes after the import");
    }

    private Claim digests() {
        String wanted = sha256(Path.of(expected.image()));
        List<String> wrong = new ArrayList<>();
        for (String vm : expected.allVms()) {
            Optional<String> seen = log(vm).diskSha256();
            if (!seen.equals(Optional.of(wanted))) {
                wrong.add(vm + " read " + seen.orElse("nothing"));
            }
        }
        return Claim.of(
                "every guest read its whole disk and its SHA-256 is the image's",
                wrong,
                expected.allVms().size() + " guests, " + wanted.substring(0, 16) + "...");
    }

    private Claim oneGuestEach() {
        List<String> wrong = new ArrayList<>();
        expected.running().forEach((vm, host) -> {
            Map<String, Integer> found = guestThreads(vm);
            if (!found.equals(Map.of(host, 1))) {
                wrong.add(vm + " runs " + (found.isEmpty() ? "nowhere" : "at " + found) + ", not once on " + host);
            }
        });
        return Claim.of(
                "every VM that should be running runs exactly once, on its host",
                wrong,
                expected.running().size() + " vCPU threads");
    }

    private Claim working(Map<String, Heartbeat> before, Map<String, Heartbeat> after) {
        List<String> wrong = new ArrayList<>();
        for (String vm : expected.running().keySet()) {
            Heartbeat b = before.get(vm);
            Heartbeat a = after.get(vm);
            if (b == null || a == null || a.n() <= b.n()) {
                wrong.add(vm + " sent no heartbeat in " + WATCH_MS / 1000 + " s");
            }
        }
        return Claim.of("every running guest sends heartbeats", wrong, "watched for " + WATCH_MS / 1000 + " s");
    }

    private Claim checksRight(Map<String, Heartbeat> after) {
        List<String> wrong = new ArrayList<>();
        long blocks = 0;
        for (String vm : expected.running().keySet()) {
            Heartbeat a = after.get(vm);
            List<String> complaints = log(vm).complaints();
            if (a == null || a.errors() > 0 || !complaints.isEmpty()) {
                wrong.add(vm + " found "
                        + (complaints.isEmpty()
                                ? (a == null ? "nothing" : a.errors() + " errors")
                                : complaints.get(0)));
            } else if (a.diskChecked() == 0) {
                wrong.add(vm + " has read nothing back from its disk");
            } else {
                blocks += a.diskChecked();
            }
        }
        return Claim.of(
                "the guests' own checks of memory and disk find no error", wrong, blocks + " disk blocks verified");
    }

    private Claim migratedKeptCounting(Map<String, Heartbeat> after) {
        String vm = expected.migrated();
        List<String> wrong = new ArrayList<>();
        List<Heartbeat> all = log(vm).heartbeats();
        for (int i = 1; i < all.size(); i++) {
            if (all.get(i).n() != all.get(i - 1).n() + 1) {
                wrong.add("heartbeat " + all.get(i).n() + " follows "
                        + all.get(i - 1).n());
            }
        }
        Heartbeat last = after.get(vm);
        if (last == null || last.n() <= expected.heartbeatBeforeMigration()) {
            wrong.add("no heartbeat since the migration");
        }
        return Claim.of(
                "the migrated guest kept counting: no heartbeat is missing or repeated",
                wrong,
                vm + ", " + all.size() + " heartbeats");
    }

    private Claim migratedDiskKept(Map<String, Heartbeat> after) {
        Heartbeat last = after.get(expected.migrated());
        List<String> wrong = new ArrayList<>();
        if (expected.diskCheckedBeforeMigration() == 0) {
            wrong.add("the guest had written nothing before the migration");
        }
        if (last == null || last.diskChecked() <= expected.diskCheckedBeforeMigration() || last.errors() > 0) {
            wrong.add("the guest could not verify its earlier writes (" + last + ")");
        }
        return Claim.of("the migrated guest's disk writes survived the migration", wrong, String.valueOf(last));
    }

    private Claim sourceIsClean() {
        String vm = expected.migrated();
        Path left = Path.of(expected.nodes().get(expected.migratedFrom()))
                .resolve("vms")
                .resolve(vm);
        List<String> wrong = new ArrayList<>();
        if (guestThreads(vm).containsKey(expected.migratedFrom())) {
            wrong.add("its vCPU thread is still on " + expected.migratedFrom());
        }
        if (Files.exists(left)) {
            wrong.add(left + " is still there");
        }
        return Claim.of("the migrated VM is gone from its source host", wrong, expected.migratedFrom());
    }

    private Claim guestsOutlivedTheirNode() {
        List<String> wrong = new ArrayList<>();
        expected.heartbeatsBeforeNodeKill().forEach((vm, n) -> {
            long atReturn = expected.heartbeatsAtNodeReturn().getOrDefault(vm, 0L);
            long between = log(vm).heartbeats().stream()
                    .filter(h -> h.n() > n && h.n() <= atReturn)
                    .count();
            if (atReturn <= n || between != atReturn - n) {
                wrong.add(vm + " stalled at heartbeat " + n);
            }
        });
        if (expected.heartbeatsBeforeNodeKill().isEmpty()) {
            wrong.add("the host had no VMs");
        }
        return Claim.of(
                "guests kept running while their node process was dead",
                wrong,
                expected.heartbeatsBeforeNodeKill() + " -> " + expected.heartbeatsAtNodeReturn());
    }

    private Claim nodeReattached() {
        List<String> wrong = new ArrayList<>();
        Map<String, JsonNode> ps = ps();
        expected.running().forEach((vm, host) -> {
            if (host.equals(expected.restarted())
                    && !(ps.containsKey(vm)
                            && ps.get(vm).path("state").asText().equals("running")
                            && ps.get(vm).path("host").asText().equals(host))) {
                wrong.add(vm + " is shown as " + ps.get(vm));
            }
        });
        return Claim.of("the restarted node reattached to its guests", wrong, expected.restarted());
    }

    private Claim lostAreGone() {
        List<String> wrong = new ArrayList<>();
        for (String vm : expected.lost().keySet()) {
            Map<String, Integer> found = guestThreads(vm);
            if (!found.isEmpty()) {
                wrong.add(vm + " runs at " + found);
            }
        }
        return Claim.of(
                "no guest of the killed host runs anywhere",
                wrong,
                expected.lost().keySet() + " of " + expected.dead());
    }

    private Claim lostAreReported() {
        List<String> wrong = new ArrayList<>();
        Map<String, JsonNode> ps = ps();
        for (String vm : expected.lost().keySet()) {
            JsonNode shown = ps.get(vm);
            if (shown == null
                    || !shown.path("state").asText().equals("lost")
                    || !shown.path("reason").asText().contains(expected.dead())) {
                wrong.add(vm + " is shown as " + shown);
            }
        }
        return Claim.of("the killed host's VMs are shown as lost, with the reason", wrong, expected.dead());
    }

    private Map<String, JsonNode> ps() {
        Map<String, JsonNode> byName = new TreeMap<>();
        try {
            api.get("/vms").forEach(vm -> byName.put(vm.path("name").asText(), vm));
        } catch (RuntimeException e) {
            // If the cluster does not respond, the claims about ps should fail.
            return byName;
        }
        return byName;
    }

    /** On which hosts a VM has vCPU threads, and how many. */
    private Map<String, Integer> guestThreads(String vm) {
        Map<String, Integer> found = new TreeMap<>();
        expected.nodes().forEach((host, data) -> {
            int threads = GuestThread.of(Path.of(data), vm).size();
            if (threads > 0) {
                found.put(host, threads);
            }
        });
        return found;
    }

    private Map<String, Heartbeat> heartbeats() {
        Map<String, Heartbeat> last = new TreeMap<>();
        for (String vm : expected.running().keySet()) {
            log(vm).last().ifPresent(h -> last.put(vm, h));
        }
        return last;
    }

    private GuestLog log(String vm) {
        String host = expected.running().getOrDefault(vm, expected.lost().get(vm));
        return GuestLog.read(
                Path.of(expected.nodes().get(host)).resolve("vms").resolve(vm).resolve("serial.log"));
    }

    /** Bytes in the segments of each host: host name to bytes. */
    static Map<String, Long> segmentBytes(Map<String, String> nodes) {
        Map<String, Long> bytes = new TreeMap<>();
        nodes.forEach(
                (name, data) -> bytes.put(name, directoryBytes(Path.of(data).resolve("segments"))));
        return bytes;
    }

    private static long directoryBytes(Path directory) {
        try (var files = Files.list(directory)) {
            long sum = 0;
            for (Path file : files.toList()) {
                sum += Files.size(file);
            }
            return sum;
        } catch (IOException e) {
            return 0;
        }
    }

    static String sha256(Path file) {
        try (InputStream in = Files.newInputStream(file)) {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            byte[] buffer = new byte[1 << 20];
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                digest.update(buffer, 0, n);
            }
            return HexFormat.of().formatHex(digest.digest());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    private static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while watching the guests", e);
        }
    }
}
