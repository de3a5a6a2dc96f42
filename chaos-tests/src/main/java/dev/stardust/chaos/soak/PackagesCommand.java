package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.file.ProcessUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak packages}. The steps inside the container are in {@code walk.sh}. */
@Command(
        name = "packages",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak packages --only deb",
        description = "Install, upgrade and remove Stardust in a Debian 12 container with systemd and without Java,"
                + " while a VM runs. Needs root.")
final class PackagesCommand implements Callable<Integer> {
    private static final int STEP_TIMEOUT_S = 2_400;

    private enum Source {
        DEB,
        TAR,
        GIT
    }

    @Option(
            names = "--only",
            paramLabel = "deb|tar|git",
            description = "Install only from this source (default: all three).")
    private Source only;

    private final Path home = Report.home().toAbsolutePath();
    private final Path scripts = home.resolve("chaos-tests/src/test/packages");

    @Override
    public Integer call() throws IOException {
        if (!ProcessUser.isRoot()) {
            throw new ToolException(ToolException.REFUSED, "systemd-nspawn needs root: run this command with sudo");
        }
        Report report = new Report("soak-packages", "Packages", "./stardust soak packages", System.out);
        Path tree = debianTree();
        if (only != Source.GIT) {
            External.run(STEP_TIMEOUT_S, List.of(home.resolve("stardust").toString(), "package"));
        }
        for (Source source : only == null ? List.of(Source.values()) : List.of(only)) {
            String name = source.name().toLowerCase(Locale.ROOT);
            report.add("## " + name);
            report.add("Log: `target/reports/packages-" + name + ".log`");
            report.add(run("container.sh", tree.toString(), name));
        }
        report.write(home);
        return 0;
    }

    private Path debianTree() throws IOException {
        Path control = home.resolve("packaging/debian/control");
        String recipe = Files.readString(control) + Files.readString(scripts.resolve("tree.sh"));
        return LabCache.ofUser()
                .get(
                        "debian-" + Integer.toHexString(recipe.hashCode()),
                        tree -> run("tree.sh", control.toString(), tree.toString()));
    }

    private String run(String script, String first, String second) {
        return External.run(STEP_TIMEOUT_S, List.of(scripts.resolve(script).toString(), first, second));
    }
}
