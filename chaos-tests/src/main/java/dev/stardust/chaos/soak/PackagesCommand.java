package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.store.file.ProcessUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak packages}. The steps are shell scripts in {@code src/test/packages}. */
@Command(
        name = "packages",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak packages --only deb",
        description = "Install, upgrade and remove Stardust in Debian 12 without Java, while a VM runs. Run the"
                + " everyday commands, the README's first commands and the tutorial in Debian 13. Needs root.")
final class PackagesCommand implements Callable<Integer>, Need.Declared {
    private static final int STEP_TIMEOUT_S = 2_400;

    /**
     * A Debian tree.
     *
     * @param hasDependencies whether the dependencies of the .deb are installed
     */
    private record Tree(String suite, boolean hasDependencies, List<String> packages) {
        static final Tree DEBIAN_12 = new Tree("bookworm", true, List.of());
        static final Tree DEBIAN_13 = new Tree(
                "trixie",
                true,
                List.of("systemd-container", "passt", "udev", "tiny-initramfs", "linux-image-cloud-amd64"));
        static final Tree BARE_DEBIAN_13 = new Tree("trixie", false, List.of("ca-certificates", "git"));
    }

    enum Part {
        DEB(Tree.DEBIAN_12, "container.sh", "deb"),
        TAR(Tree.DEBIAN_12, "container.sh", "tar"),
        GIT(Tree.DEBIAN_12, "container.sh", null),
        DEBIAN13(Tree.DEBIAN_13, "container.sh", "deb"),
        CGROUP2(Tree.DEBIAN_13, "machine.sh", "deb"),
        README(Tree.BARE_DEBIAN_13, "container.sh", null),
        TUTORIAL(Tree.DEBIAN_13, "tutorial.sh", "deb");

        @SuppressWarnings("ImmutableEnumChecker") // Its list is unmodifiable.
        private final Tree tree;

        private final String script;
        private final String packageFormat;

        Part(Tree tree, String script, String packageFormat) {
            this.tree = tree;
            this.script = script;
            this.packageFormat = packageFormat;
        }
    }

    @Option(
            names = "--only",
            paramLabel = "PART",
            description =
                    "Run only this part: deb, tar or git in Debian 12; debian13, cgroup2, readme or tutorial in Debian 13"
                            + " (default: all).")
    private Part only;

    private final Path home = Report.home().toAbsolutePath();
    private final Path scripts = home.resolve("chaos-tests/src/test/packages");

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.WIREGUARD, Need.CONTAINERS, Need.LINTIAN, Need.GIT);
    }

    @Override
    public Integer call() throws IOException {
        if (!ProcessUser.isRoot()) {
            throw new ToolException(ToolException.REFUSED, "systemd-nspawn needs root: run this command with sudo");
        }
        Report report = new Report("soak-packages", "Packages", "./stardust soak packages", System.out);
        List<Part> parts = only == null ? List.of(Part.values()) : List.of(only);
        parts.stream()
                .map(part -> part.packageFormat)
                .filter(Objects::nonNull)
                .distinct()
                .forEach(format -> run(home.resolve("stardust"), List.of("package", format)));
        for (Part part : parts) {
            String name = part.name().toLowerCase(Locale.ROOT);
            report.add("## " + name);
            report.add("Log: `target/reports/packages-" + name + ".log`");
            report.add(run(
                    scripts.resolve(part.script), List.of(directory(part.tree).toString(), name)));
        }
        report.write(home);
        return 0;
    }

    private Path directory(Tree tree) throws IOException {
        Path control = tree.hasDependencies() ? home.resolve("packaging/debian/control") : Path.of("/dev/null");
        Path script = scripts.resolve("tree.sh");
        String recipe = tree + Files.readString(control) + Files.readString(script);
        return LabCache.ofUser().get("debian-" + Integer.toHexString(recipe.hashCode()), directory -> {
            List<String> arguments = new ArrayList<>(List.of(control.toString(), tree.suite(), directory.toString()));
            arguments.addAll(tree.packages());
            run(script, arguments);
        });
    }

    private static String run(Path program, List<String> arguments) {
        return External.run(
                STEP_TIMEOUT_S,
                Stream.concat(Stream.of(program.toString()), arguments.stream()).toList());
    }
}
