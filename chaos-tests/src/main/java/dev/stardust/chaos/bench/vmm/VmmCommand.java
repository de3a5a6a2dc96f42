package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Microvm;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust bench vmm}, which compares Stardust's VMM with other VMMs. */
@Command(
        name = "vmm",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench vmm --parts start,memory --vms 50",
        description = "Compare Stardust's VMM with a minimal VMM in C and with QEMU: start time, memory per VM,"
                + " Linux boot time, and disk and network throughput.")
public final class VmmCommand implements Callable<Integer>, Need.Declared {
    private static final int MAX_VMS = 250;

    /** The parts of the benchmark that {@code --parts} can select. */
    enum Part {
        START,
        MEMORY,
        BOOT,
        IO,
        QUEUES
    }

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "30",
            description = "Start each guest N times with each VMM (default: 30).")
    private int rounds;

    @Option(
            names = "--vms",
            paramLabel = "N",
            defaultValue = "200",
            description = "Measure memory use with N VMs, from 1 to " + MAX_VMS + " (default: 200).")
    private int vms;

    @Option(
            names = "--parts",
            paramLabel = "PARTS",
            split = ",",
            description = "Run only these parts, separated by commas: start, memory, boot, io, queues (default: all, or"
                    + " boot,io,queues without KVM).")
    private List<String> parts;

    @Spec
    private CommandSpec spec;

    @Override
    public Stream<Need> needs() {
        return wanted().stream().flatMap(part -> switch (part) {
            case BOOT -> Stream.of(Need.LAB);
            case IO -> Stream.of(Need.LAB, Need.FIO, Need.IPERF3);
            case START, MEMORY -> Stream.of(Need.QEMU);
            case QUEUES -> Stream.empty();
        });
    }

    @Override
    public Integer call() throws IOException {
        Set<Part> wanted = wanted();
        requirePrerequisites(wanted);
        String command = "./stardust bench vmm --rounds " + rounds + " --vms " + vms
                + (parts == null ? "" : " --parts " + String.join(",", parts));
        Report report = new Report("bench-vmm", "Stardust's VMM compared with other VMMs", command, System.out);
        report.add(MachineDescription.text() + (runsGuests(wanted) ? " " + Microvm.version() + "." : ""));
        if (parts == null && !wanted.contains(Part.START)) {
            report.add("Start time and memory were not measured: they need KVM, which cannot run guests on this host.");
        }
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("sdv-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            if (wanted.contains(Part.START)) {
                new StartPart(rounds).measure(directory, report, teardown);
            }
            if (wanted.contains(Part.MEMORY)) {
                new MemoryPart(vms).measure(directory, report, teardown);
            }
            if (wanted.contains(Part.BOOT)) {
                new BootPart().measure(directory, report);
            }
            if (wanted.contains(Part.IO)) {
                new IoPart().measure(directory, report);
            }
            if (wanted.contains(Part.QUEUES)) {
                new QueuesPart().measure(report);
            }
        }
        report.write(Report.home());
        return 0;
    }

    private Set<Part> wanted() {
        if (rounds < 1) {
            throw new ParameterException(spec.commandLine(), "--rounds must be at least 1, not " + rounds);
        }
        if (vms < 1 || vms > MAX_VMS) {
            throw new ParameterException(spec.commandLine(), "--vms must be between 1 and " + MAX_VMS + ", not " + vms);
        }
        if (parts == null) {
            // These parts use a lab machine or no guest, so they need no KVM on the host.
            return GuestRunner.kvm().usable() ? EnumSet.allOf(Part.class) : EnumSet.of(Part.BOOT, Part.IO, Part.QUEUES);
        }
        Set<Part> wanted = EnumSet.noneOf(Part.class);
        for (String part : parts) {
            try {
                wanted.add(Part.valueOf(part.toUpperCase(Locale.ROOT)));
            } catch (IllegalArgumentException e) {
                throw new ParameterException(
                        spec.commandLine(),
                        "unknown part '" + part + "' in --parts: choose from start, memory, boot, io and queues",
                        e);
            }
        }
        return wanted;
    }

    private static boolean runsGuests(Set<Part> wanted) {
        return !wanted.equals(EnumSet.of(Part.QUEUES));
    }

    /** Maps each required program to its Debian packages. */
    private static Map<String, String> programs(Set<Part> wanted) {
        if (!runsGuests(wanted)) {
            return Map.of();
        }
        Map<String, String> all = new TreeMap<>(Map.of("gcc", "gcc libc6-dev", Microvm.PROGRAM, "qemu-system-x86"));
        if (wanted.contains(Part.BOOT) || wanted.contains(Part.IO)) {
            all.put("setpriv", "util-linux");
        }
        if (wanted.contains(Part.IO)) {
            all.putAll(Map.of("fio", "fio", "iperf3", "iperf3"));
        }
        return all;
    }

    private static void requirePrerequisites(Set<Part> wanted) {
        if (wanted.contains(Part.START) || wanted.contains(Part.MEMORY)) {
            GuestRunner.requireKvm("start time and memory", ". Use '--parts boot,io,queues' to run the other parts");
        }
        programs(wanted).forEach((program, debian) -> {
            if (!External.present(program)) {
                throw new ToolException(
                        ToolException.REFUSED,
                        program + " is not installed. Run 'sudo apt-get install --no-install-recommends " + debian
                                + "'");
            }
        });
    }
}
