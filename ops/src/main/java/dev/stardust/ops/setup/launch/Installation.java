package dev.stardust.ops.setup.launch;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/**
 * Locates the Stardust installation: its home directory, class path and class data archives (AppCDS). The archives
 * speed up JVM start and match only that class path. If one is missing or outdated, the JVM just starts more slowly.
 */
public final class Installation {
    private static final String HOME = "stardust.home";
    private static final String ARCHIVES_TO_WRITE = "stardust.archives.write";

    /** The kinds of Stardust JVM. Each loads different classes and has its own archive. */
    public enum Jvm {
        CLI,
        NODE,
        WORKER
    }

    private Installation() {}

    /** Returns the {@code stardust.home} directory, by default the working directory. */
    public static Path home() {
        return Path.of(System.getProperty(HOME, ".")).normalize();
    }

    /** Returns the class path that the build of a checkout recorded, otherwise this process's own. */
    public static String classPath() {
        Path file = programDirectory().resolve("classpath");
        try {
            return System.getProperty(HOME) != null && Files.exists(file)
                    ? Files.readString(file).strip()
                    : System.getProperty("java.class.path");
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file + ": build again with './stardust build'", e);
        }
    }

    /** Returns the JVM flags for using the archive, or for writing it if this process was started to write archives. */
    public static List<String> archiveOptions(Jvm jvm) {
        String write = System.getProperty(ARCHIVES_TO_WRITE);
        if (write != null) {
            return writingArchives(Path.of(write), jvm);
        }
        return readingArchive(jvm);
    }

    /** Flags with which a JVM uses its archive, if there is one. */
    public static List<String> readingArchive(Jvm jvm) {
        List<String> options = new ArrayList<>(List.of("-Xshare:auto", "-Xlog:cds=off", "-Xlog:cds+dynamic=off"));
        Path archive = file(archives(), jvm, ".jsa");
        if (System.getProperty(HOME) != null && Files.exists(archive)) {
            options.add("-XX:SharedArchiveFile=" + archive);
        }
        return options;
    }

    /**
     * Returns the flags that make a JVM and its children write their archives into {@code dir} on exit. They also
     * write a class list, from which archives for other class paths are built.
     */
    public static List<String> writingArchives(Path dir, Jvm jvm) {
        return List.of(
                "-XX:ArchiveClassesAtExit=" + file(dir, jvm, ".jsa"),
                "-XX:DumpLoadedClassList=" + file(dir, jvm, ".classes"),
                "-D" + ARCHIVES_TO_WRITE + "=" + dir);
    }

    /** Lists of the classes that each kind of JVM loads, in the JVM's own format; none where nothing is installed. */
    public static List<Path> classLists() {
        if (System.getProperty(HOME) == null) {
            return List.of();
        }
        return Stream.of(Jvm.values())
                .map(jvm -> file(archives(), jvm, ".classes"))
                .filter(Files::exists)
                .toList();
    }

    /** Returns the flags that pass the home directory to a child JVM. */
    public static List<String> homeOptions() {
        String home = System.getProperty(HOME);
        return home == null ? List.of() : List.of("-D" + HOME + "=" + home);
    }

    /**
     * Returns the absolute path of the {@code stardust} command. A link in {@code searchPath} is preferred, because an
     * upgrade removes the directory of a package's version.
     */
    public static Path command(String searchPath) throws IOException {
        Path command = home().resolve(programDirectory().equals(home()) ? "bin/stardust" : "stardust");
        for (String directory : searchPath.split(File.pathSeparator, -1)) {
            Path link = Path.of(directory, "stardust");
            if (link.isAbsolute() && Files.exists(link) && Files.isSameFile(link, command)) {
                return link;
            }
        }
        return command.toAbsolutePath();
    }

    /** Returns the directory with {@code bin}, {@code lib} and {@code archives}. A package has them in its home. */
    static Path programDirectory() {
        return Files.exists(home().resolve("libexec/stardust-jvm")) ? home() : home().resolve("ops/target");
    }

    private static Path archives() {
        return programDirectory().resolve("archives");
    }

    private static Path file(Path dir, Jvm jvm, String suffix) {
        return dir.resolve(jvm.name().toLowerCase(Locale.ROOT) + suffix);
    }
}
