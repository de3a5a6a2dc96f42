package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.cli.context.CliContext;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/** The option with which a user accepts that backups lack the data of a writable bind. */
final class ExcludedBinds {
    @Option(
            names = "--exclude-bind",
            paramLabel = "PATH",
            description = "Count a backup as complete although it lacks the data in the writable bind of this host"
                    + " path. Repeat it for each bind.")
    private List<String> paths = new ArrayList<>();

    /** Returns the paths as absolute ones. */
    List<String> paths() {
        return paths.stream()
                .map(path -> CliContext.current()
                        .path(path)
                        .toAbsolutePath()
                        .normalize()
                        .toString())
                .toList();
    }
}
