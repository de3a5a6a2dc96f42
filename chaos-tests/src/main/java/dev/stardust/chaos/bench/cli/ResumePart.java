package dev.stardust.chaos.bench.cli;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Times each way to resume a saved state, as a multiple of the simplest: S, which is {@code run --from} a snapshot. The
 * hosts n1 and n2 form the measured cluster. n3 is a cluster of its own, and packs bundles whose data n1 has never seen.
 */
final class ResumePart {
    private static final String S = "S: `run --from` a snapshot";
    private static final String IDLE = " sleep 100000";
    private static final int BASE_MIB = 256;
    private static final int RESTORED_MIB = 384;
    private static final int SMALL_BUNDLE_MIB = 100;
    private static final int LARGE_BUNDLE_MIB = 1024;
    private static final int IDLE_NODE_MS = 20_000;
    private static final int FILL_MS = 120_000;

    private final BenchHosts hosts;
    private final Guest linux = new Guest("linux", "busybox" + IDLE, true);
    private final Guest testGuest = new Guest("test-guest", "--hypervisor kvm --args '" + filling(8, 0) + "'", false);

    /**
     * A kind of guest, and its measurements.
     *
     * @param idle the arguments of {@code run} for an idle VM
     */
    private record Guest(String name, String idle, boolean hasAgent, Map<String, List<Long>> tookMs) {
        Guest(String name, String idle, boolean hasAgent) {
            this(name, idle, hasAgent, new LinkedHashMap<>());
        }

        void add(String what, long ms) {
            tookMs.computeIfAbsent(what, none -> new ArrayList<>()).add(ms);
        }

        ReportTable table(String title) {
            double baseMs = Summary.of(tookMs.get(S)).median();
            ReportTable table = new ReportTable(title, "median ms", "slowest ms", "times S");
            tookMs.forEach((what, all) -> {
                Summary ms = Summary.of(all);
                table.row(
                        what,
                        Long.toString(Math.round(ms.median())),
                        Long.toString(Math.round(ms.worst())),
                        Timings.ratio(ms.median(), baseMs));
            });
            return table;
        }
    }

    ResumePart(Teardown teardown) throws IOException {
        hosts = new BenchHosts(teardown, Map.of());
    }

    void measure(int rounds, Report report) throws IOException {
        hosts.type("$it up $host1");
        LocalCluster.await("the warm-up VM has been removed", FILL_MS, () -> hosts.type("$it ps -aq")
                .out()
                .isBlank());
        hosts.awaitQuiet();
        long firstRunMs = hosts.type("$it run --rm busybox true").ms();
        double idlePercent = idlePercent();
        hosts.type("$it up $host2 --join $n1 --token $($it cluster token) && $it cluster set rebalance off");
        hosts.type("$it up $host3");

        List<Guest> guests = GuestRunner.kvm().usable() ? List.of(linux, testGuest) : List.of(linux);
        guests.forEach(this::prepare);
        for (int round = 1; round <= rounds; round++) {
            for (Guest guest : guests) {
                repeatedStarts(guest);
                migrateAndRestore(guest, round);
            }
            firstStartFromBundle(SMALL_BUNDLE_MIB, "");
            growMemory();
        }
        // Creating this bundle takes as long as a whole round.
        firstStartFromBundle(LARGE_BUNDLE_MIB, ", once");
        linux.add("the first `run --rm` after `up` and its background work, once", firstRunMs);

        report.add("Two hosts with TLS and default settings. For Linux, starts and the restore include `exec VM true`.")
                .add(linux.table("Linux, " + (GuestRunner.kvm().linux() ? "on KVM" : "emulated")))
                .add(String.format(Locale.ROOT, "An idle node uses %.1f%% of a core.", idlePercent))
                .add(
                        guests.contains(testGuest)
                                ? testGuest.table("test guest on KVM")
                                : "The test guest was not measured, because KVM is unavailable or disabled.");
    }

    private double idlePercent() {
        hosts.awaitQuiet();
        int node = LocalCluster.nodeProcesses(hosts.first()).get(0).pid();
        long beforeMs = ProcessTable.cpuMs(node);
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(IDLE_NODE_MS));
        return 100.0 * (ProcessTable.cpuMs(node) - beforeMs) / IDLE_NODE_MS;
    }

    /** Saves an idle VM as a snapshot and a bundle, and warms up the starts that are measured as repeated. */
    private void prepare(Guest guest) {
        run("--memory " + BASE_MIB + "MiB " + guest.idle());
        awaitFilled(guest, 0);
        hosts.type("$it snapshot create vm --name %1$s && $it pack %1$s -o %1$s.smolmachine".formatted(guest.name()));
        if (guest.hasAgent()) {
            hosts.type("$it exec vm touch /layer && $it commit vm layered");
        }
        hosts.type("$it rm -f vm");
        repeatedStarts(guest);
        guest.tookMs().clear();
    }

    private void repeatedStarts(Guest guest) {
        startAndStop(guest, S, "--from " + guest.name(), "`stop` after `run --from`");
        startAndStop(
                guest,
                "a repeated start from a bundle",
                guest.name() + ".smolmachine",
                "`stop` after a bundle's start");
        if (guest.hasAgent()) {
            startAndStop(
                    guest,
                    "a cached boot with a volume",
                    "-v data:/data " + guest.idle(),
                    "`stop` after a cached boot");
        }
    }

    private void startAndStop(Guest guest, String start, String arguments, String stop) {
        time(guest, start, runCommand(arguments) + thenExec(guest));
        guest.add(stop, hosts.type("$it stop vm").ms());
        hosts.type("$it rm vm");
    }

    private void migrateAndRestore(Guest guest, int round) throws IOException {
        run("--memory " + (BASE_MIB + RESTORED_MIB) + "MiB "
                + (guest.hasAgent()
                        ? "-v moved-" + round + ":/data --tmpfs /fill:size=2g layered" + IDLE
                        : "--hypervisor kvm --args '" + filling(RESTORED_MIB, round) + "'"));
        awaitFilled(guest, RESTORED_MIB);
        String vm = "a VM with " + (guest.hasAgent() ? "a volume and " : "") + RESTORED_MIB + " MiB of data";
        CommandResult moved = time(guest, "the first migration of " + vm, "$it migrate vm --to n2 -o json");
        // Earlier lines report the rounds as they finish.
        Vms.Migration migration = new ObjectMapper()
                .readValue(moved.out().substring(moved.out().lastIndexOf("\n{") + 1), Vms.Migration.class);
        guest.add(
                "of that, outside the rounds",
                moved.ms()
                        - migration.rounds().stream().mapToLong(Vms.Round::ms).sum());
        hosts.type("$it snapshot create vm --name saved");
        time(guest, "`snapshot restore` of that VM", "$it snapshot restore vm saved" + thenExec(guest));
        guest.add("`stop` after the restore", hosts.type("$it stop vm").ms());
        hosts.type("$it snapshot rm $($it snapshot ls -q vm | grep -vx -e linux -e test-guest) && $it rm vm");
    }

    private void firstStartFromBundle(int mib, String note) {
        hosts.type("$it run $at3 -d --name vm --memory %dMiB --tmpfs /fill:size=2g busybox%s"
                .formatted(BASE_MIB + mib, IDLE));
        hosts.type("$it exec $at3 vm sh -c '" + BenchHosts.fill("/fill/data", mib) + "'");
        hosts.type("$it pack $at3 vm -o new.smolmachine && $it rm $at3 -f vm");
        time(
                linux,
                "the first start from a bundle with " + mib + " MiB in use" + note,
                runCommand("new.smolmachine") + thenExec(linux));
        hosts.type("$it rm -f vm && rm new.smolmachine");
    }

    private void growMemory() {
        run("--memory " + BASE_MIB + "MiB " + linux.idle());
        hosts.type("$it exec vm true");
        time(linux, "the first growth of memory, by 256 MiB", "$it update vm --memory " + 2 * BASE_MIB + "MiB");
        time(linux, "the second growth", "$it update vm --memory " + 3 * BASE_MIB + "MiB");
        hosts.type("$it rm -f vm");
    }

    /** Waits until the guest runs, and has the data in its memory. */
    private void awaitFilled(Guest guest, int mib) {
        if (guest.hasAgent()) {
            hosts.type("$it exec vm sh -c '" + (mib == 0 ? "true" : BenchHosts.fill("/fill/data", mib)) + "'");
        } else {
            LocalCluster.await(
                    "the test guest has filled its memory",
                    FILL_MS,
                    () -> GuestLog.read(hosts.first().serialLog("vm")).last().isPresent());
        }
    }

    /** Returns the command line of a test guest that fills memory and then idles. */
    private static String filling(int mib, int seed) {
        return "fill_mib=" + mib + " ws_mib=4 rate_mibs=0 check_s=1000000 tick_us=1000000 seed=" + (seed + 1);
    }

    private void run(String arguments) {
        hosts.type(runCommand(arguments));
    }

    private static String runCommand(String arguments) {
        return "$it run -d --name vm --host n1 " + arguments;
    }

    private static String thenExec(Guest guest) {
        return guest.hasAgent() ? " && $it exec vm true" : "";
    }

    private CommandResult time(Guest guest, String what, String command) {
        hosts.awaitQuiet();
        CommandResult result = hosts.type(command);
        guest.add(what, result.ms());
        hosts.log(Long.toString(result.ms()), guest.name() + ": " + what);
        return result;
    }
}
