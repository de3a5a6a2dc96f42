package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.tools.build.BuildCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench store}, the chunk store benchmark. */
@Command(
        name = "store",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench store --only tools --tools Stardust,borg",
        description = "Measure the chunk store on Debian disk images, and compare it with borg, restic, casync,"
                + " squashfs and zstd.")
public final class StoreCommand implements Callable<Integer>, Need.Declared {
    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "3",
            description = "Measure each tool N times, after one warm-up round (default: 3).")
    private int rounds;

    @Option(
            names = "--tools",
            paramLabel = "NAMES",
            split = ",",
            description = "Compare only the tools whose names start with these prefixes, separated by commas"
                    + " (default: all).")
    private List<String> tools;

    @Option(
            names = {"--only", "--parts"},
            paramLabel = "PARTS",
            split = ",",
            completionCandidates = PartNames.class,
            description = "Run only these parts, separated by commas: ${COMPLETION-CANDIDATES} (default: all).")
    private List<String> parts;

    @Option(
            names = "--chunks",
            paramLabel = "N",
            defaultValue = "10000000",
            description = "Store N chunks in the part 'index' (default: 10000000).")
    private long chunks;

    @Option(
            names = "--files",
            paramLabel = "N",
            defaultValue = "1000000",
            description = "Pack N small files in the part 'files' (default: 1000000).")
    private int files;

    @Option(
            names = "--clones",
            paramLabel = "N",
            defaultValue = "1000",
            description = "Clone a volume N times in the part 'clone' (default: 1000).")
    private int clones;

    @Option(
            names = "--bases",
            paramLabel = "N",
            defaultValue = "10",
            description =
                    "Build N Debian images with different packages in the part 'mixed', at most 100 (default: 10).")
    private int bases;

    @Option(
            names = "--vms",
            paramLabel = "N",
            defaultValue = "20",
            description = "Run N VMs at once in each of the parts 'density', 'layered' and 'mixed' (default: 20).")
    private int vms;

    @Option(
            names = "--from",
            paramLabel = "FOLDER",
            description = "Compare the part 'encrypted-io' with this built checkout of an older version.")
    private Path from;

    /** A part of the benchmark, which adds its results to the report. */
    @FunctionalInterface
    private interface Part {
        /** Runs the part in an empty directory, which is deleted afterwards. */
        void run(Path directory, Report report) throws Exception;
    }

    /** Lists the parts for the help text. */
    static final class PartNames implements Iterable<String> {
        @Override
        public Iterator<String> iterator() {
            return new StoreCommand().allParts().keySet().iterator();
        }
    }

    private Map<String, Part> allParts() {
        Map<String, Part> all = new LinkedHashMap<>();
        all.put("speeds", (directory, report) -> new CoreSpeeds(images().get(1)).addTo(report));
        all.put("cuts", (directory, report) -> new ChunkSizePart(images()).addTo(report));
        all.put("scrub", (directory, report) -> new ScrubPart(directory, images()).addTo(report));
        all.put("index", (directory, report) -> new IndexPart(directory, chunks).addTo(report));
        all.put("files", (directory, report) -> new FilesPart(directory, files).addTo(report));
        all.put("clone", (directory, report) -> new ClonePart(directory, images().get(1), clones).addTo(report));
        all.put("density", (directory, report) -> new DensityPart(directory, GuestImages.flat(), vms, 10)
                .addTo(report));
        all.put("layered", (directory, report) -> new DensityPart(directory, GuestImages.layered(), vms, 10)
                .addTo(report));
        all.put("mixed", (directory, report) -> new DensityPart(directory, GuestImages.mixed(cache(), bases), vms, 20)
                .addTo(report));
        all.put("dedup", SameWritesPart::run);
        all.put("guest-io", (directory, report) -> new GuestIoPart(directory, rounds).addTo(report));
        all.put("scale", ScalePart::run);
        all.put("pull", (directory, report) -> new PullPart(directory, rounds)
                .addTo(report, new BenchImages(cache()).minbase()));
        all.put("backup", (directory, report) -> new BackupPart(directory, images(), rounds).addTo(report));
        all.put("cold-bucket", (directory, report) -> new ColdBucketPart(directory, images().get(1)).addTo(report));
        all.put("tools", this::compareTools);
        all.put("encrypted-import", (directory, report) -> new StoreRounds(images(), directory, System.err)
                .run(List.of(new ResidentTool(true), ShellTool.borg("borg zstd,3, encrypted", "repokey")), rounds)
                .addTo(report));
        all.put("encrypted-io", (directory, report) -> new GuestIoPart(directory, rounds).addEncryptedTo(report, from));
        all.put("encrypted-layer", (directory, report) -> new EncryptedLayerPart(directory, rounds).addTo(report));
        return all;
    }

    @Override
    public Stream<Need> needs() {
        return (parts == null ? allParts().keySet() : parts).stream().flatMap(part -> switch (part) {
            case "speeds", "cuts", "scrub", "clone" -> Stream.of(Need.IMAGES);
            case "files" -> Stream.of(Need.BORG);
            case "density", "layered", "mixed" -> Stream.of(Need.LINUX, Need.QEMU_IMG);
            case "dedup", "guest-io", "cold-bucket", "encrypted-io" -> Stream.of(Need.LINUX);
            case "pull" -> Stream.of(Need.IMAGES, Need.REGISTRY, Need.CASYNC);
            case "backup" -> Stream.of(Need.IMAGES, Need.RESTIC);
            case "encrypted-import" -> Stream.of(Need.IMAGES, Need.BORG);
            case "tools" ->
                Stream.concat(
                        Stream.of(Need.IMAGES),
                        selectedTools().stream()
                                .flatMap(tool -> tool.programs().stream())
                                .map(program -> Need.valueOf(program.toUpperCase(Locale.ROOT))));
            default -> Stream.empty();
        });
    }

    @Override
    public Integer call() throws Exception {
        Map<String, Part> all = allParts();
        List<String> names = parts == null ? List.copyOf(all.keySet()) : parts;
        for (String name : names) {
            if (!all.containsKey(name)) {
                throw new ToolException(
                        ToolException.REFUSED,
                        "unknown part '" + name + "'. Choose from: " + String.join(", ", all.keySet()));
            }
        }
        if (names.contains("tools")) {
            wanted(); // Reports a missing tool before the other parts have run.
        }
        String command = "./stardust bench store --rounds " + rounds + " --only " + String.join(",", names)
                + (tools == null ? "" : " --tools " + String.join(",", tools));
        Report report = new Report("bench-store", "The chunk store compared with other tools", command, System.out);
        report.add(MachineDescription.text());
        for (String name : names) {
            try (Teardown teardown = new Teardown()) {
                // Use a real disk, as users would, not tmpfs.
                Path directory = Files.createTempDirectory(Files.createDirectories(BuildCache.directory()), "bench-");
                teardown.add(() -> LocalCluster.deleteTree(directory));
                all.get(name).run(directory, report);
            }
        }
        report.write(Report.home());
        return 0;
    }

    private void compareTools(Path directory, Report report) throws IOException {
        new StoreRounds(images(), directory, System.err).run(wanted(), rounds).addTo(report);
    }

    private static Path cache() {
        return BuildCache.directory().resolve("bench-store");
    }

    /** Returns the Debian images, and builds them on first use. */
    private static List<Path> images() throws IOException {
        return new BenchImages(cache()).make();
    }

    private List<StoreTool> selectedTools() {
        List<StoreTool> all = new ArrayList<>(List.of(new ResidentTool(false)));
        all.addAll(ShellTool.all());
        if (tools != null) {
            all.removeIf(tool -> tools.stream().noneMatch(tool.name()::startsWith));
        }
        return all;
    }

    private List<StoreTool> wanted() {
        List<StoreTool> all = selectedTools();
        for (StoreTool tool : all) {
            for (String program : tool.programs()) {
                if (!External.present(program)) {
                    throw new ToolException(
                            ToolException.REFUSED,
                            program + " is not installed. Install it with apt-get, or choose other tools with --tools");
                }
            }
        }
        return all;
    }
}
