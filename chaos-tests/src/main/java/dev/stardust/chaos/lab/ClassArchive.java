package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Builds a class data sharing archive (AppCDS) for the JVM in the lab machine, where parsing classes takes most of the
 * start-up time. The archive contains no machine code, so it is built on the host, with the lab's Java runtime. If it
 * is missing or does not match, that JVM only starts more slowly.
 */
final class ClassArchive {
    private static final Logger LOG = LoggerFactory.getLogger(ClassArchive.class);

    private static final int DUMP_TIMEOUT_S = 120;

    private ClassArchive() {}

    /**
     * Builds the archive from the class lists that the build recorded.
     *
     * @param runtime the Java runtime that the lab machine uses
     * @param directory the directory that the class path is relative to, here and in the lab machine
     */
    static void make(Path runtime, Path directory, List<String> classPath, Path archive) throws IOException {
        Set<String> classes = new LinkedHashSet<>();
        for (Path list : Installation.classLists()) {
            classes.addAll(Files.readAllLines(list));
        }
        if (classes.isEmpty()) {
            LOG.warn("no class list was found, so Java starts more slowly in the lab machine. Run './stardust"
                    + " build' to create it");
            return;
        }
        Path list = Files.write(archive.resolveSibling("classes"), classes);
        try {
            External.run(
                    DUMP_TIMEOUT_S,
                    List.of(
                            "env",
                            "--chdir=" + directory,
                            runtime.resolve("bin/java").toString(),
                            "-Xshare:dump",
                            "-XX:SharedClassListFile=" + list,
                            "-XX:SharedArchiveFile=" + archive,
                            "-XX:+UseSerialGC",
                            "-cp",
                            String.join(":", classPath)));
        } catch (ToolException e) {
            LOG.warn(
                    "cannot create the class archive, so Java starts more slowly in the lab machine: {}",
                    e.getMessage());
        } finally {
            Files.delete(list);
        }
    }
}
