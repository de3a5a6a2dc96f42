package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Microvm;
import dev.stardust.chaos.report.Report;
import dev.stardust.vm.machine.TestGuestFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Measures the time from a start request to the guest's first line of serial output. */
final class StartPart {
    private final int rounds;

    StartPart(int rounds) {
        this.rounds = rounds;
    }

    void measure(Path parent, Report report, Teardown teardown) throws IOException {
        Path directory = Files.createDirectory(parent.resolve("start"));
        Path stopwatch = BenchPrograms.program("firstline", directory);
        Starter cvmm = ProcessStarter.cvmm(stopwatch, BenchPrograms.program("cvmm", directory, "-lpthread"));
        Starter qemu = ProcessStarter.qemu(stopwatch, Microvm.tscKhz());
        WorkerStarter worker = teardown.add(new WorkerStarter(directory.resolve("w")));
        Starter node = new NodeStarter(OneNode.start(directory.resolve("n"), teardown));
        StartBench bench = new StartBench(List.of(worker, node, cvmm, qemu), System.out);
        report.add("## Start");
        report.add(StartReport.METHOD);
        List<Guest> guests = List.of(
                new Guest("a guest that writes two bytes (`benchmarks/hello`)", BenchPrograms.hello(directory), ""),
                new Guest("the test guest", TestGuestFile.extract(directory), "rate_mibs=0"));
        for (Guest guest : guests) {
            Map<String, StartBench.Figures> results = bench.run(guest, rounds);
            report.add("Start of " + guest.name() + ":");
            report.add(StartReport.table(results, cvmm.name(), qemu.name()));
        }
    }
}
