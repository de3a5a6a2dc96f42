package dev.stardust.chaos.bench;

import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * Runs the migration benchmark. The configurations alternate in blocks of migrations, and only one guest runs at a
 * time.
 */
final class MigrateBench {
    private static final int BLOCK = 5;
    private static final int QUIET_MS = 1_000;

    /** Two seconds, by which time even a clone has rewritten its working set. */
    private static final int SETTLE_HEARTBEATS = 10;

    private static final int HEARTBEAT_TIMEOUT_MS = 30_000;

    private final PrintStream out;
    private final Map<String, Result> results = new LinkedHashMap<>();

    MigrateBench(PrintStream out) {
        this.out = out;
    }

    /** The results of one configuration: a sample for each finished migration and a message for each failed one. */
    static final class Result {
        final List<Sample> samples = new ArrayList<>();
        final List<String> failures = new ArrayList<>();

        int done() {
            return samples.size() + failures.size();
        }

        long right() {
            return samples.stream().filter(s -> s.verdict().right()).count();
        }
    }

    /** Runs the given number of migrations for each configuration, and returns the results by name. */
    Map<String, Result> run(Map<MigrationSubject, Integer> rounds) {
        rounds.keySet().forEach(c -> results.put(c.name(), new Result()));
        boolean more = true;
        while (more) {
            more = false;
            for (Map.Entry<MigrationSubject, Integer> e : rounds.entrySet()) {
                Result result = results.get(e.getKey().name());
                int left = e.getValue() - result.done();
                if (left > 0) {
                    block(e.getKey(), Math.min(BLOCK, left), result);
                    more |= left > BLOCK;
                }
            }
        }
        return results;
    }

    /** Starts a new guest and migrates it several times. A failure ends the block. */
    private void block(MigrationSubject contender, int times, Result result) {
        try {
            contender.start();
            awaitHeartbeat(contender, lastHeartbeat(contender) + SETTLE_HEARTBEATS);
            for (int i = 0; i < times; i++) {
                Sample sample = measure(contender);
                result.samples.add(sample);
                printSample(contender, result, sample);
            }
        } catch (IOException | RuntimeException e) {
            fail(contender, result, e);
        }
        try {
            contender.removeGuest();
        } catch (RuntimeException e) {
            fail(contender, result, e);
        }
    }

    private void fail(MigrationSubject contender, Result result, Exception e) {
        result.failures.add(String.valueOf(e.getMessage()));
        out.println(contender.name() + ": FAILED: " + e.getMessage());
    }

    private static Sample measure(MigrationSubject contender) throws IOException {
        contender.prepare();
        long quietFrom = lastHeartbeat(contender);
        Network.Namespace source = contender.host();
        WireMeter sent = new WireMeter(source::sentBytes, System::nanoTime);
        WireMeter back = new WireMeter(source::receivedBytes, System::nanoTime);
        pause(QUIET_MS);
        sent.begin();
        back.begin();
        long before = lastHeartbeat(contender);
        MigrationSubject.Moved moved = contender.migrate();
        long wireBytes = sent.workBytes();
        long backBytes = back.workBytes();
        // The log may still lack the target's first output, so wait for two more heartbeats.
        long after = awaitHeartbeat(contender, lastHeartbeat(contender) + 2);
        GuestVerdict verdict = GuestVerdict.of(contender.log(), quietFrom, before, after);
        return new Sample(moved, verdict, wireBytes, backBytes);
    }

    private static long lastHeartbeat(MigrationSubject contender) throws IOException {
        return contender.log().last().map(Heartbeat::n).orElse(0L);
    }

    /** Waits for heartbeat {@code n} and returns {@code n}. */
    private static long awaitHeartbeat(MigrationSubject contender, long n) throws IOException {
        LocalCluster.await(contender.name() + "'s guest prints heartbeat " + n, HEARTBEAT_TIMEOUT_MS, () -> {
            try {
                return lastHeartbeat(contender) >= n;
            } catch (IOException e) {
                throw new java.io.UncheckedIOException(e);
            }
        });
        return n;
    }

    private void printSample(MigrationSubject contender, Result result, Sample s) {
        out.printf(
                Locale.ROOT,
                "%-22s %3d: %5d ms, downtime %6.1f ms (baseline %.1f), %6.1f MB on the wire; %s; %s%n",
                contender.name(),
                result.done(),
                s.moved().totalMs(),
                s.verdict().gapUs() / 1e3,
                s.verdict().idleGapUs() / 1e3,
                s.wireBytes() / 1e6,
                s.moved().note(),
                s.verdict().right() ? "right" : "WRONG: " + s.verdict().wrong());
    }

    private static void pause(int ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }
}
