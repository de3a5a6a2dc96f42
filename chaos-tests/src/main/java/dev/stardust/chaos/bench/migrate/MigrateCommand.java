package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Microvm;
import dev.stardust.chaos.bench.TestGuestPart;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust bench migrate}, which compares migration in Stardust and in QEMU. */
@Command(
        name = "migrate",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  sudo ./stardust bench migrate --parts first,return --text-mib 80",
        description = "Compare migration in Stardust and in QEMU, with a Debian guest that runs Redis and PostgreSQL."
                + " Needs root.")
public final class MigrateCommand implements Callable<Integer>, Need.Declared {
    private static final int QEMU_DEFAULT_DOWNTIME_MS = 300;
    private static final int TEST_GUEST_DOWNTIME_MS = 20;
    private static final int TEST_GUEST_ROUNDS = 25;

    /** The volume is this many times as large as the file on the deduplicated disk. */
    private static final int VOLUME_TO_DISK = 8;

    private enum Part {
        FIRST(Row.FIRST),
        DEDUPLICATED(Row.DEDUPLICATED),
        RETURN(Row.RETURN),
        CLONE(Row.CLONE),
        DISTANT(Row.LONG_DISTANCE),
        UNLIMITED(Row.UNLIMITED),
        VOLUME(null),
        DEDUP(null),
        POSTCOPY(null),
        LOOPBACK(null);

        /** Null for a part without the Debian guest. */
        final Row row;

        Part(Row row) {
            this.row = row;
        }
    }

    @Option(
            names = {"--only", "--parts"},
            paramLabel = "PART",
            split = ",",
            description =
                    "Run only these parts, separated by commas: first, deduplicated, return, clone, distant and unlimited"
                            + " move the Debian guest; volume, dedup and postcopy move random data; loopback moves the test guest (default: all).")
    private List<Part> parts;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Run N migrations for each row (default: 1 for the Debian guest, 25 for the test guest).")
    private Integer rounds;

    @Option(
            names = "--text-mib",
            paramLabel = "MIB",
            description = "Fill the Debian guest's databases with this much text, in MiB (default: 800).")
    private int textMib = 800;

    @Option(
            names = "--volume-mib",
            paramLabel = "MIB",
            description = "Write this much to the volume, and an eighth of it to the deduplicated disk, in MiB"
                    + " (default: 4096).")
    private int volumeMib = 4096;

    @Option(
            names = "--peers",
            paramLabel = "PEERS",
            description = "Choose what to compare Stardust with: qemu or none (default: qemu).")
    private String peers = "qemu";

    @Option(
            names = "--tls",
            description = "Encrypt the traffic of Stardust and of QEMU, and omit the part loopback (default: no TLS).")
    private boolean tls;

    @Option(names = "--only-peers", description = "Measure only QEMU, and write no report file.", hidden = true)
    private boolean onlyPeers;

    @Option(
            names = "--downtime-ms",
            paramLabel = "MS",
            description = "Set QEMU's downtime-limit, in milliseconds (default: 300 for the Debian guest, 20 for the"
                    + " test guest).")
    private Integer downtimeMs;

    @Option(
            names = "--from",
            paramLabel = "FOLDER",
            description = "Also migrate the test guest with the older Stardust that is built in this directory"
                    + " (default: none).")
    private Path from;

    @Option(
            names = "--rows",
            paramLabel = "REGEX",
            description = "Measure only the test guest's rows whose name contains a match for REGEX (default: all).")
    private Pattern rows = Pattern.compile("");

    @Spec
    private CommandSpec spec;

    @Override
    public Stream<Need> needs() {
        return selected().stream().flatMap(part -> {
            if (part == Part.LOOPBACK) {
                return Stream.of(Need.QEMU, Need.NAMESPACES);
            }
            return part.row != null && withQemu() ? Stream.of(Need.LINUX, Need.QEMU_IMG) : Stream.of(Need.LINUX);
        });
    }

    @Override
    public Integer call() throws IOException {
        requirePrerequisites();
        OwnCompiler.stopOptimizing();
        String command = "./stardust "
                + String.join(" ", spec.commandLine().getParseResult().originalArgs());
        Report report = new Report("bench-migrate", "Migration", command, System.out);
        report.add(MachineDescription.text()
                + (withQemu()
                        ? " " + Microvm.version() + ", with TCP congestion control " + congestionControl() + "."
                        : ""));
        report.add(tls ? "All traffic is encrypted." : "No connection uses TLS.");
        // Each part runs even if an earlier one has failed.
        List<Boolean> succeeded = List.of(measureRealGuest(report), measureNoise(report), measureTestGuest(report));
        if (!onlyPeers) {
            report.write(Report.home());
        }
        return succeeded.contains(false) ? ToolException.INTERNAL : 0;
    }

    private static String congestionControl() throws IOException {
        return Files.readAllLines(Path.of("/proc/sys/net/ipv4/tcp_congestion_control"))
                .get(0);
    }

    private List<Part> selected() {
        return Objects.requireNonNullElse(parts, List.of(Part.values()));
    }

    private boolean measureRealGuest(Report report) throws IOException {
        Set<Row> selected = EnumSet.noneOf(Row.class);
        selected().stream().map(part -> part.row).filter(Objects::nonNull).forEach(selected::add);
        if (selected.contains(Row.CLONE)) {
            selected.add(Row.UNPACKED_CLONE);
        }
        return selected.isEmpty()
                || new RealGuestPart(
                                GuestImage.prepare(textMib),
                                selected,
                                Objects.requireNonNullElse(downtimeMs, QEMU_DEFAULT_DOWNTIME_MS),
                                tls)
                        .measure(Objects.requireNonNullElse(rounds, 1), !onlyPeers, withQemu(), report);
    }

    private boolean measureNoise(Report report) {
        List<Part> selected = Stream.of(Part.VOLUME, Part.DEDUP, Part.POSTCOPY)
                .filter(selected()::contains)
                .toList();
        if (selected.isEmpty() || onlyPeers) {
            return true;
        }
        report.add("### Random data");
        ReportTable table = NoiseParts.table();
        boolean succeeded = true;
        for (Part part : selected) {
            String name = part.name().toLowerCase(Locale.ROOT);
            System.out.println("Starting two nodes for the part '" + name + "'");
            try {
                switch (part) {
                    case VOLUME -> NoiseParts.returningVolume(volumeMib, tls, table);
                    case DEDUP -> NoiseParts.deduplicatedDisk(volumeMib / VOLUME_TO_DISK, tls, table);
                    default -> NoiseParts.postCopy(tls, table);
                }
            } catch (IOException | RuntimeException e) {
                report.add("The part '" + name + "' FAILED: " + e.getMessage());
                succeeded = false;
            }
        }
        report.add(table);
        return succeeded;
    }

    private boolean measureTestGuest(Report report) throws IOException {
        if (tls || !selected().contains(Part.LOOPBACK)) {
            return true;
        }
        report.add("### The test guest on an unlimited link");
        if (!GuestRunner.kvm().usable()) {
            String reason = "The goal of this part applies to KVM, which cannot run guests on this host: "
                    + GuestRunner.kvm().why() + ". ";
            if (parts == null) {
                report.add("NOT MEASURED. " + reason + "Use '--parts loopback' to measure it under emulation.");
                return true;
            }
            report.add(reason + "These figures are from emulation.");
        }
        return new TestGuestPart(
                        Objects.requireNonNullElse(rounds, TEST_GUEST_ROUNDS),
                        Objects.requireNonNullElse(downtimeMs, TEST_GUEST_DOWNTIME_MS),
                        rows,
                        from)
                .measure(!onlyPeers, withQemu(), report);
    }

    private boolean withQemu() {
        return peers.equals("qemu");
    }

    private void requirePrerequisites() throws IOException {
        if (!withQemu() && !peers.equals("none")) {
            throw new ParameterException(spec.commandLine(), "--peers must be qemu or none, not '" + peers + "'");
        }
        if (tls && parts != null && parts.contains(Part.LOOPBACK)) {
            throw new ParameterException(
                    spec.commandLine(), "the part loopback cannot use TLS: remove it from --parts, or omit --tls");
        }
        requireAtLeast("--rounds", Objects.requireNonNullElse(rounds, 1), 1);
        requireAtLeast("--text-mib", textMib, 1);
        requireAtLeast("--volume-mib", volumeMib, 64);
        if (Files.readAllLines(Path.of("/proc/self/status")).stream()
                .noneMatch(l -> l.matches("Uid:\\s+\\d+\\s+0\\s.*"))) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "bench migrate gives each node its own network namespace, which needs root: run it with sudo");
        }
        requireProgram("ip", "iproute2", "");
        requireProgram("nsenter", "util-linux", "");
        if (withQemu()) {
            requireProgram(Microvm.PROGRAM, "qemu-system-x86", ", or skip QEMU with --peers none");
        }
        if (withQemu() && selected().stream().anyMatch(part -> part.row != null)) {
            requireProgram(QemuGuest.IMAGE_TOOL, "qemu-utils", ", or skip QEMU with --peers none");
        }
    }

    private void requireAtLeast(String option, int value, int least) {
        if (value < least) {
            throw new ParameterException(spec.commandLine(), option + " must be at least " + least + ", not " + value);
        }
    }

    private static void requireProgram(String program, String debianPackage, String alternative) {
        if (!External.present(program)) {
            throw new ToolException(
                    ToolException.REFUSED,
                    program + " is not installed. Run 'sudo apt-get install " + debianPackage + "'" + alternative);
        }
    }
}
