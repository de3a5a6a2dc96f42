package dev.stardust.chaos.bench.cli;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.cli.ChangeScript.Step;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.client.VmConfig;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Times each command that changes something, once, to find those that are slower than their work explains. */
final class ChangesPart {
    private static final int LARGE_DATA_MIB = 1024;
    private static final int SMALL_MIB = 256;
    private static final String BACKUPS = "backups";

    private final List<String> only;
    private final List<String> failures = new ArrayList<>();
    private BenchHosts hosts;

    /** Runs the groups in {@code only}, or all groups if the list is empty. */
    ChangesPart(List<String> only) {
        List<String> groups = Stream.of(ChangeScript.values())
                .flatMap(script -> script.steps().stream())
                .map(Step::group)
                .filter(group -> !group.isEmpty())
                .distinct()
                .toList();
        if (!groups.containsAll(only)) {
            throw new ToolException(
                    ToolException.USAGE,
                    "--only " + String.join(",", only) + " names an unknown group: choose from "
                            + String.join(", ", groups));
        }
        this.only = only.isEmpty() ? groups : only;
    }

    /** Returns whether all commands succeeded. */
    boolean measure(Teardown teardown, Report report) throws IOException {
        hosts = new BenchHosts(
                teardown,
                Map.of(
                        "kernel", CloudKernel.newest().download().toString(),
                        "fill", BenchHosts.fill("/fill/data", LARGE_DATA_MIB)));
        String bucket = "";
        if (only.contains(BACKUPS)) {
            bucket = teardown.add(new S3Server(hosts.directory().resolve("s3"))).url(BACKUPS);
            for (Member host : hosts.members()) {
                S3Server.authorize(host.data());
            }
        }
        Map<Step, String> cluster = run(ChangeScript.CLUSTER, "bucket='" + bucket + "'", null);
        ReportTable vms = new ReportTable("command", "small VM, ms", "large VM, ms");
        ReportTable others = new ReportTable("command", "ms");
        cluster.forEach((step, ms) -> others.row("`" + step.text() + "`", ms));
        // The other scripts need the cluster.
        if (!cluster.containsValue(ScriptRun.SKIPPED)) {
            Map<Step, String> small = runWithVm("small", SMALL_MIB, false);
            Map<Step, String> large = runWithVm("large", SMALL_MIB + LARGE_DATA_MIB, true);
            small.forEach((step, ms) -> vms.row("`" + step.text() + "`", ms, large.get(step)));
            run(ChangeScript.HOSTS, "true", null).forEach((step, ms) -> others.row("`" + step.text() + "`", ms));
        }
        report.add(
                        "Each command ran once, on two hosts with TLS. The large VM has a volume and 1 GiB of data in memory,"
                                + " and has been migrated. After a command that stops it, a snapshot restores its data.")
                .add(vms)
                .add(others);
        failures.forEach(failure -> report.add("Failed: " + failure));
        if (!failures.isEmpty()) {
            Path logs = Report.home().resolve("target/reports/bench-cli-logs");
            hosts.copyLogs(logs);
            report.add("The nodes' logs are in " + logs + ".");
        }
        return failures.isEmpty();
    }

    private Map<Step, String> runWithVm(String vm, int memoryMib, boolean hasVolume) throws IOException {
        if (ChangeScript.VM.steps().stream().noneMatch(step -> only.contains(step.group()))) {
            return Map.of();
        }
        Path file = Files.writeString(
                hosts.directory().resolve(vm + ".yaml"),
                "{name: %1$s, vms: [{name: %1$s, image: busybox, memory: %2$dMiB, command: [sleep, '100000']%3$s}]}"
                        .formatted(
                                vm,
                                memoryMib,
                                hasVolume
                                        ? ", tmpfs: ['/fill:size=1100m'], volumes: [{name: data, path: /data}]"
                                        : ""));
        VmConfig newVm =
                VmConfig.named("copy").image("busybox").memoryMib(memoryMib).command("sleep", "100000");
        if (hasVolume) {
            newVm = newVm.with("volumes", List.of(Map.of("name", "data", "path", "/data")));
        }
        return run(
                ChangeScript.VM,
                "vm=%s options='--memory %dMiB%s'".formatted(vm, memoryMib, hasVolume ? " -v data:/data" : ""),
                new ClientCalls(hosts.client(), vm, file, newVm));
    }

    /** Returns the table cell of each timed step. */
    private Map<Step, String> run(ChangeScript script, String variables, ClientCalls calls) {
        ScriptRun run = ScriptRun.of(
                script.steps().stream()
                        .filter(step -> step.group().isEmpty() || only.contains(step.group()))
                        .toList(),
                step -> time(step, variables, calls),
                hosts::log);
        failures.addAll(run.failures());
        return run.cells();
    }

    private long time(Step step, String variables, ClientCalls calls) throws IOException {
        if (!step.text().startsWith(ClientCalls.PREFIX)) {
            return hosts.type(variables + "; " + (step.timed() ? "$it " : "") + step.text())
                    .ms();
        }
        hosts.requireOpen();
        long startNs = System.nanoTime();
        calls.call(step.text().substring(ClientCalls.PREFIX.length()));
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
    }
}
