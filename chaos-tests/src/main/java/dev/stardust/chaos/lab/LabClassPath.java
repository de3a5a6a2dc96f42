package dev.stardust.chaos.lab;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.spi.ToolProvider;

/**
 * Selects the part of the class path that lab test cases need, because opening each jar is slow in the emulated lab
 * machine.
 */
final class LabClassPath {
    /** Name prefixes of the required artifacts, with the ones that supply the most classes first. */
    private static final List<String> ARTIFACTS = List.of(
            "hypervisor-native",
            "chaos-tests",
            "chunk-actor",
            "vm-actor",
            "cluster",
            "blake3-jni",
            "zstd-jni",
            "jnr-ffi",
            "jffi",
            "asm",
            "jnr-",
            "agrona",
            "HdrHistogram",
            "slf4j",
            "logback",
            "jackson-");

    private LabClassPath() {}

    /**
     * Selects the required jars and Maven class directories from a class path.
     *
     * @param nodes whether the cases run node code, which needs everything except test classes
     */
    static List<Path> wanted(String classPath, boolean nodes) {
        List<Path> wanted = new ArrayList<>();
        for (String artifact : ARTIFACTS) {
            for (String element : classPath.split(File.pathSeparator)) {
                Path path = Path.of(element);
                if (artifact(path).startsWith(artifact) && !wanted.contains(path)) {
                    wanted.add(path);
                }
            }
        }
        if (nodes) {
            for (String element : classPath.split(File.pathSeparator)) {
                Path path = Path.of(element);
                if (!artifact(path).isEmpty() && !wanted.contains(path)) {
                    wanted.add(path);
                }
            }
        }
        return wanted;
    }

    /** The name of the jar, or of the module for a {@code target/classes} directory. Empty for anything else. */
    private static String artifact(Path element) {
        if (element.toString().endsWith(".jar")) {
            return element.getFileName().toString();
        }
        return element.endsWith("target/classes")
                ? element.getParent().getParent().getFileName().toString()
                : "";
    }

    /**
     * Copies class path elements into a directory as jars.
     *
     * @return the jars' names, in class path order
     */
    static List<String> copy(List<Path> elements, Path directory) throws IOException {
        List<String> names = new ArrayList<>();
        for (Path element : elements) {
            boolean jar = Files.isRegularFile(element);
            String name = jar ? element.getFileName().toString() : artifact(element) + ".jar";
            if (jar) {
                Files.copy(element, directory.resolve(name));
            } else {
                pack(element, directory.resolve(name));
            }
            names.add(name);
        }
        return names;
    }

    private static void pack(Path classes, Path jar) throws IOException {
        ToolProvider tool =
                ToolProvider.findFirst("jar").orElseThrow(() -> new IOException("this JDK has no jar tool"));
        int code =
                tool.run(System.out, System.err, "--create", "--file", jar.toString(), "-C", classes.toString(), ".");
        if (code != 0) {
            throw new IOException("cannot pack " + classes + ": jar exited with code " + code);
        }
    }
}
