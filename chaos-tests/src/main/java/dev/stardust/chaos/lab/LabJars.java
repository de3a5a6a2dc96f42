package dev.stardust.chaos.lab;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The jars and the class data sharing archive that go on a lab machine's work disk.
 *
 * @param directory the directory that contains them
 * @param classPath the jars, relative to that directory
 */
record LabJars(Path directory, List<String> classPath) {
    /** The archive's file name. The file is missing if it could not be built. */
    static final String ARCHIVE = "classes.jsa";

    private static final String JARS = "jars";

    /**
     * Creates the jars and the archive in a new directory.
     *
     * @param runtime the Java runtime that the lab machine uses
     * @param elements the class path
     */
    static LabJars make(Path runtime, List<Path> elements, Path directory) throws IOException {
        Path jars = Files.createDirectories(directory.resolve(JARS));
        List<String> classPath = LabClassPath.copy(elements, jars).stream()
                .map(jar -> JARS + "/" + jar)
                .toList();
        ClassArchive.make(runtime, directory, classPath, directory.resolve(ARCHIVE));
        return new LabJars(directory, classPath);
    }
}
