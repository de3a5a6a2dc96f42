package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench tokens}. */
@Command(
        name = "tokens",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench tokens",
        description = "Compare the time of 'ps' with a limited token and with the root token, both over TLS.")
final class TokensCommand implements Callable<Integer>, Need.Declared {
    private static final int LIMIT_S = 300;
    private static final int VMS = 10;
    private static final int IN_A_ROW = 20;
    private static final int WARM_UP_ROUNDS = 10;
    private static final String ROW = "`ps` with " + VMS + " VMs";

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure N rounds of " + IN_A_ROW + " commands for each token (default: 20).")
    private int rounds = 20;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.QEMU);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        Report report = new Report("bench-tokens", "Tokens", "./stardust bench tokens --rounds " + rounds, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-tokens-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            LocalCluster cluster = teardown.add(new LocalCluster(Files.createDirectory(directory.resolve("a"))));
            LocalCluster.Member node =
                    cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), Version.today()::node);
            cluster.form(LIMIT_S * 1000);
            List<String> admin = ResidentCli.command(Version.today(), cluster, directory);
            run(admin, "cluster secure");
            for (int i = 0; i < VMS; i++) {
                run(admin, "run --name shop-" + i + " --memory 32MiB --args rate_mibs=0");
                run(admin, "pause shop-" + i);
            }
            String secret = new ObjectMapper()
                    .readTree(run(admin, "token create ann --role operator --prefix shop -o json"))
                    .path("token")
                    .asText();
            Path named = Files.writeString(cluster.tokenFile().resolveSibling("ann"), secret);
            String ps = "ps -a --node https://127.0.0.1:" + node.portBase() + " --token-file ";
            report.add(measure(admin, ps + cluster.tokenFile(), ps + named));
        }
        report.write(Report.home());
        return 0;
    }

    private ReportTable measure(List<String> program, String withRoot, String withNamed) {
        Map<String, Timings> took = Map.of(withRoot, new Timings(), withNamed, new Timings());
        List<String> order = new ArrayList<>(List.of(withRoot, withNamed));
        for (int round = -WARM_UP_ROUNDS; round < rounds; round++) {
            for (String command : order) {
                long startNs = System.nanoTime();
                for (int i = 0; i < IN_A_ROW; i++) {
                    if (run(program, command).lines().count() != VMS + 1) {
                        throw new ToolException(ToolException.REFUSED, "'" + command + "' did not list all VMs");
                    }
                }
                if (round >= 0) {
                    took.get(command).add(ROW, (System.nanoTime() - startNs) / 1e6 / IN_A_ROW);
                }
            }
            Collections.reverse(order);
        }
        Timings root = took.get(withRoot);
        Timings named = took.get(withNamed);
        ReportTable table = new ReportTable("medians, ms", "limited token", "root token", "its spread", "ratio");
        table.row(
                ROW,
                named.cell(ROW),
                root.cell(ROW),
                root.spread(ROW),
                Timings.ratio(named.medianMs(ROW), root.medianMs(ROW)));
        return table;
    }

    private static String run(List<String> program, String command) {
        return External.run(
                LIMIT_S,
                Stream.concat(program.stream(), Stream.of(command.split(" "))).toList());
    }
}
