package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;
import static dev.stardust.chaos.soak.LedgerGuest.VM;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.cluster.ThreeNodes;
import dev.stardust.chaos.bench.disks.DatabaseCluster;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak postgres}. The guest runs {@code benchmarks/disks/guest/ledger.sh}. */
@Command(
        name = "postgres",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak postgres --runtime vm --kills 4",
        description =
                "Kill hosts at random while PostgreSQL writes to a replicated volume, and check that it keeps every"
                        + " acknowledged row. Needs root.")
final class PostgresCommand implements Callable<Integer>, Need.Declared {
    private static final int MAX_DELAY_MS = 3_000;

    enum GuestKind {
        CONTAINER,
        VM
    }

    private enum Victim {
        HOST,
        STANDBY,
        LEADER
    }

    @Option(
            names = "--runtime",
            paramLabel = "KIND",
            description =
                    "Run PostgreSQL in a container, or in a vm on this machine's best hypervisor (default: container).")
    private GuestKind runtime = GuestKind.CONTAINER;

    @Option(names = "--kills", paramLabel = "N", description = "Kill N hosts, one after the other (default: 20).")
    private int kills = 20;

    @Option(
            names = "--restarts",
            paramLabel = "N",
            description = "First restart the VM N times from its cached boot, every other time by a kill (default: 0).")
    private int restarts;

    @Option(
            names = "--seed",
            paramLabel = "N",
            description = "Choose the victims and times with this seed (default: 1).")
    private long seed = 1;

    private final ReportTable rounds = new ReportTable("round", "victim", "acknowledged rows", "until new commits, s");
    private DatabaseCluster cluster;

    @Override
    public Stream<Need> needs() {
        return Stream.of(runtime == GuestKind.VM ? Need.LINUX : Need.CONTAINERS);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (kills < 1) {
            throw new ToolException(ToolException.USAGE, "--kills must be at least 1");
        }
        if (restarts < 0 || (restarts > 0 && runtime != GuestKind.VM)) {
            throw new ToolException(ToolException.USAGE, "--restarts must not be negative, and needs --runtime vm");
        }
        if (!ProcessUser.isRoot()) {
            throw new ToolException(ToolException.REFUSED, "soak postgres builds an image: run it with sudo");
        }
        String kind = runtime.name().toLowerCase(Locale.ROOT);
        String command = "./stardust soak postgres --runtime %s --kills %d --restarts %d --seed %d"
                .formatted(kind, kills, restarts, seed);
        Report report = new Report("soak-postgres", "PostgreSQL under kills", command, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            cluster = DatabaseCluster.start(teardown);
            startDatabase(kind);
            SplittableRandom random = new SplittableRandom(seed);
            String boot = restarts == 0 ? null : kernelBoot();
            for (int restart = 1; restart <= restarts; restart++) {
                TimeUnit.MILLISECONDS.sleep(random.nextInt(MAX_DELAY_MS));
                restart(restart);
                require(kernelBoot().equals(boot), "restart " + restart + " did not resume the cached boot");
            }
            // Every kind of victim takes its turn, so that a few kills cover them all.
            for (int kill = 1; kill <= kills; kill++) {
                ThreeNodes.awaitProtected(cluster.nodes(), VM);
                TimeUnit.MILLISECONDS.sleep(random.nextInt(MAX_DELAY_MS));
                List<Victim> kinds = List.of(Victim.values());
                killAndRevive(
                        kill,
                        choose(kinds.get(kill <= kinds.size() ? kill - 1 : random.nextInt(kinds.size())), random));
            }
            require(boot == null || kernelBoot().equals(boot), "a failover did not resume the cached boot");
            cluster.awaitHealthy(VM);
            LedgerGuest.verify(cluster::run);
            report.add("The guest runs on "
                    + cluster.get("/vms/" + VM).path("hypervisor").asText()
                    + ". No acknowledged row is lost, pg_amcheck finds no damage, and the copies are equal.");
        }
        report.add(rounds).write(Report.home());
        return 0;
    }

    private void startDatabase(String kind) {
        cluster.run("cluster set lease 7");
        cluster.run("cluster set rebalance off");
        if (runtime == GuestKind.VM) {
            cluster.run("image build busybox"); // This also imports a kernel.
        }
        cluster.run("run --runtime " + kind + " " + LedgerGuest.RUN);
        awaitNewRows(cluster.hostOf(VM), 0);
        cluster.awaitHealthy(VM);
    }

    /** The time at which the kernel started init identifies the boot that a guest descends from. */
    private String kernelBoot() {
        return cluster.run("exec " + VM + " sh -c", "dd if=/dev/kmsg iflag=nonblock bs=8k || true")
                .lines()
                .filter(line -> line.contains("Run /init"))
                .findFirst()
                .orElseThrow();
    }

    private void restart(int number) {
        Member host = cluster.hostOf(VM);
        long resumed = LedgerGuest.resumed(log(host));
        boolean killed = number % 2 == 1;
        long beganNs = System.nanoTime();
        if (killed) {
            killGuest(host);
        }
        long acknowledged = LedgerGuest.committed(log(host));
        if (!killed) {
            cluster.run("restart " + VM);
        }
        LocalCluster.await(
                "PostgreSQL runs again", DatabaseCluster.TIMEOUT_MS, () -> LedgerGuest.resumed(log(host)) > resumed);
        long kept = LedgerGuest.resumed(log(host));
        LedgerGuest.requireKept(acknowledged, kept);
        awaitNewRows(host, kept);
        addRound("restart " + number, killed ? "guest" : "none", acknowledged, beganNs);
    }

    private void killGuest(Member host) {
        List<Integer> emulators = ProcessTable.inDirectory("qemu-system", host.vmDirectory(VM));
        long pid = emulators.isEmpty()
                ? cluster.get("/vms/" + VM).path("workerPid").asLong()
                : emulators.get(0);
        ProcessHandle.of(pid).orElseThrow().destroyForcibly();
    }

    private void addRound(String name, String victim, long acknowledged, long beganNs) {
        String seconds = String.format(Locale.ROOT, "%.1f", (System.nanoTime() - beganNs) / 1e9);
        System.out.println(name + ": new commits after " + seconds + " s");
        rounds.row(name, victim, Long.toString(acknowledged), seconds);
    }

    private Member choose(Victim kind, SplittableRandom random) {
        return switch (kind) {
            case HOST -> cluster.hostOf(VM);
            case STANDBY -> othersThan(cluster.hostOf(VM)).get(random.nextInt(2));
            case LEADER -> leader();
        };
    }

    /** Does not wait for the repair, so the next kill may interrupt it. */
    private void killAndRevive(int kill, Member victim) throws IOException {
        Member host = cluster.hostOf(VM);
        String role = (victim.equals(host) ? "host" : "standby") + (victim.equals(leader()) ? " and leader" : "");
        System.out.println("kill " + kill + ": " + victim.name() + ", the " + role);
        long beganNs = System.nanoTime();
        LocalCluster.killHost(victim);
        long acknowledged = LedgerGuest.committed(log(host));
        require(acknowledged > 0, "the log on " + host.name() + " shows no commit");
        awaitNewRows(victim.equals(host) ? awaitHeir(victim, acknowledged) : host, acknowledged);
        addRound("kill " + kill, role, acknowledged, beganNs);
        cluster.revive(victim);
        LocalCluster.await(
                victim.name() + " has given up the guest",
                DatabaseCluster.TIMEOUT_MS,
                () -> Files.notExists(victim.vmDirectory(VM)));
    }

    private Member awaitHeir(Member victim, long acknowledged) {
        LocalCluster.await(
                "PostgreSQL runs on another host", DatabaseCluster.TIMEOUT_MS, () -> othersThan(victim).stream()
                        .anyMatch(other -> LedgerGuest.resumed(log(other)) >= 0));
        Member heir = cluster.hostOf(VM);
        LedgerGuest.requireKept(acknowledged, LedgerGuest.resumed(log(heir)));
        return heir;
    }

    private static void awaitNewRows(Member host, long known) {
        LocalCluster.await(
                "PostgreSQL commits on " + host.name(),
                DatabaseCluster.TIMEOUT_MS,
                () -> LedgerGuest.committed(log(host)) > known + LedgerGuest.NEW_ROWS);
    }

    private static String log(Member host) {
        try {
            return Files.readString(host.serialLog(VM), StandardCharsets.ISO_8859_1);
        } catch (NoSuchFileException e) {
            return "";
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Member leader() {
        return cluster.nodes().member(cluster.get("/cluster").path("leader").asText());
    }

    private List<Member> othersThan(Member member) {
        return cluster.nodes().members().stream()
                .filter(other -> !other.equals(member))
                .toList();
    }
}
