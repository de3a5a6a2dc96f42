package dev.stardust.chaos.lab;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The jars and the class data sharing archive that go on a lab machine's work disk.
 *
 * @param folder the directory that contains them
 * @param classPath the jars, relative to that directory
 */
record LabJars(Path folder, List<String> classPath) {
    /** The archive's file name. The file is missing if it could not be built. */
    static final String ARCHIVE = "classes.jsa";

    private static final String JARS = "jars";

    /**
     * Creates the jars and the archive in a new directory.
     *
     * @param runtime the Java runtime that the lab machine uses
     * @param elements the class path
     */
    static LabJars make(Path runtime, List<Path> elements, Path folder) throws IOException {
        Path jars = Files.createDirectories(folder.resolve(JARS));
        List<String> classPath = LabClassPath.copy(elements, jars).stream()
                .map(jar -> JARS + "/" + jar)
                .toList();
        ClassArchive.make(runtime, folder, classPath, folder.resolve(ARCHIVE));
        return new LabJars(folder, classPath);
    }
}
