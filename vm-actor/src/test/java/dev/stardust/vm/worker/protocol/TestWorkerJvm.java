package dev.stardust.vm.worker.protocol;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Lets the worker processes of tests use the product's class archive, which halves their start time. */
public final class TestWorkerJvm {
    /** Set by {@code stardust test}, which has just built this directory. Otherwise its jars may be outdated. */
    private static final String BUILD = System.getProperty("stardust.current.build");

    private TestWorkerJvm() {}

    /** An archive is valid for a class path that starts with the one that it was created with. */
    public static String classPath() {
        try {
            return BUILD == null
                    ? System.getProperty("java.class.path")
                    : Files.readString(Path.of(BUILD, "classpath")).strip()
                            + File.pathSeparator
                            + System.getProperty("java.class.path");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public static List<String> options(String... others) {
        List<String> options = new ArrayList<>(List.of(others));
        if (BUILD != null && Files.exists(Path.of(BUILD, "archives/worker.jsa"))) {
            options.add("-XX:SharedArchiveFile=" + Path.of(BUILD, "archives/worker.jsa"));
        }
        return options;
    }
}
