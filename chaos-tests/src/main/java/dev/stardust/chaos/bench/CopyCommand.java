package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust bench copy}, which compares {@code cp} and {@code exec} with scp and ssh. */
@Command(
        name = "copy",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench copy --mib 16 --rounds 5",
        description = "Compare the throughput of 'stardust cp' and 'stardust exec' with that of scp and ssh, to"
                + " and from a guest.")
final class CopyCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 120_000;
    private static final int BUILD_S = 900;
    private static final int COPY_S = 300;
    private static final int MIB = 1 << 20;

    @Option(
            names = "--mib",
            paramLabel = "N",
            defaultValue = "64",
            description = "Copy N MiB each time, from 1 to 1024 (default: 64).")
    private int mib;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "3",
            description = "Repeat each copy N times (default: 3).")
    private int rounds;

    @Spec
    private CommandSpec spec;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.SSH);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1 || mib < 1 || mib > 1024) {
            throw new ParameterException(
                    spec.commandLine(), "--rounds must be at least 1, and --mib must be between 1 and 1024");
        }
        Report report = new Report(
                "bench-copy",
                "Copy throughput: Stardust compared with OpenSSH",
                "./stardust bench copy --mib " + mib + " --rounds " + rounds,
                System.out);
        report.add(MachineDescription.text());
        Path directory = Files.createTempDirectory("stardust-copy-");
        try (LocalCluster nodes = new LocalCluster(directory)) {
            Member node = nodes.add(1, LocalCluster.freePortBase(2));
            nodes.form(START_MS);
            measure(new Shell(directory, nodes, node), directory, report);
        } finally {
            LocalCluster.deleteTree(directory);
        }
        report.write(Report.home());
        return 0;
    }

    /**
     * Runs shell commands in which {@code stardust}, {@code ssh} and {@code scp} are set up to reach the benchmark's
     * node and guest.
     */
    private record Shell(Path directory, LocalCluster nodes, Member node) {
        String run(int limitS, String line) {
            String ssh = "-i key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o Port="
                    + port();
            String script = "cd " + directory + "; export STARDUST_NODE=" + node.address() + ":" + node.portBase()
                    + " STARDUST_TOKEN_FILE=" + nodes.tokenFile() + "; stardust() { "
                    + Report.home().toAbsolutePath()
                    + "/stardust \"$@\"; }; ssh() { command ssh " + ssh
                    + " root@127.0.0.1 \"$@\"; }; scp() { command scp -q "
                    + ssh + " \"$@\"; }; set -e; " + line;
            return External.run(limitS, List.of("bash", "-c", script));
        }

        int port() {
            return node.portBase() + 20;
        }
    }

    private void measure(Shell shell, Path directory, Report report) throws IOException {
        byte[] content = new byte[mib * MIB];
        new Random(1).nextBytes(content);
        Files.write(directory.resolve("file"), content);
        shell.run(BUILD_S, "stardust image build debian --packages openssh-server --name ssh");
        shell.run(
                START_MS / 1000,
                "ssh-keygen -q -t ed25519 -N '' -f key; stardust run -d --name guest --memory 1GiB -p " + shell.port()
                        + ":22 ssh -- sh -c 'mkdir -p /run/sshd; exec /usr/sbin/sshd -D';"
                        + " stardust exec guest mkdir -p -m 700 /root/.ssh;"
                        + " stardust cp key.pub guest:/root/.ssh/authorized_keys; until ssh true; do sleep 1; done");
        Map<String, List<String>> ways = new LinkedHashMap<>();
        ways.put("a file into the guest", List.of("stardust cp file guest:/root/a", "scp file root@127.0.0.1:/root/b"));
        ways.put("a file out of the guest", List.of("stardust cp guest:/root/a a", "scp root@127.0.0.1:/root/b b"));
        ways.put(
                "a stream into a command",
                List.of("stardust exec -i guest sh -c 'cat >/dev/null' <file", "ssh 'cat >/dev/null' <file"));
        ways.put(
                "a stream out of a command",
                List.of("stardust exec guest cat /root/a >/dev/null", "ssh cat /root/a >/dev/null"));
        ReportTable table = new ReportTable("median of " + rounds + ", MB/s", "Stardust", "OpenSSH", "ratio");
        ways.forEach((what, lines) -> {
            double[] medians = medians(shell, lines);
            table.row(what, figure(medians[0]), figure(medians[1]), figure(medians[0] / medians[1]));
        });
        shell.run(COPY_S, "cmp file a; cmp file b");
        report.add("Each command copies " + mib
                + " MiB of random bytes, and its time includes process start-up. The two tools alternate and"
                + " use the same guest. OpenSSH encrypts the data, which costs more in an emulated guest.");
        report.add(table);
    }

    private double[] medians(Shell shell, List<String> lines) {
        List<List<Double>> rates = List.of(new ArrayList<>(), new ArrayList<>());
        for (int round = 0; round < rounds; round++) {
            for (int i = 0; i < lines.size(); i++) {
                long begin = System.nanoTime();
                shell.run(COPY_S, lines.get(i));
                rates.get(i).add(mib * MIB / 1e6 / ((System.nanoTime() - begin) / 1e9));
            }
        }
        return rates.stream().mapToDouble(each -> Summary.of(each).median()).toArray();
    }

    private static String figure(double number) {
        return String.format(Locale.ROOT, "%.1f", number);
    }
}
