package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.lang.reflect.Modifier;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/** Checks that Java programs which were compiled against an older version work with the current one. */
final class JavaCompatibility {
    /** The packages and types that docs/reference/java-api.md lists as supported. */
    static final List<String> SUPPORTED_API = Stream.of(
                    "client",
                    "resource",
                    "node.EmbeddedNode",
                    "api.NodeOperations",
                    "api.BootRequest",
                    "api.ConsoleInput",
                    "api.ImageRequest",
                    "api.KernelRequest",
                    "api.VolumeRequest",
                    "api.Job")
            .map(name -> "dev.stardust.ops." + name)
            .toList();

    private static final String JAPICMP_POM =
            """
            <project>
              <modelVersion>4.0.0</modelVersion>
              <groupId>dev.stardust</groupId>
              <artifactId>api-check</artifactId>
              <version>1</version>
              <dependencies>
                <dependency>
                  <groupId>com.github.siom79.japicmp</groupId>
                  <artifactId>japicmp</artifactId>
                  <version>0.27.0</version>
                </dependency>
              </dependencies>
            </project>
            """;
    private static final String CLASS_PATH_GOAL =
            "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath";
    private static final String PROGRAM = "dev.stardust.ops.node.OperationsProgram";
    private static final int LIMIT_S = 600;
    private static final Pattern SUMMARY = Pattern.compile("E: There is at least one incompatibility: (\\S+)");
    private static final Pattern LOST_SUPERTYPE =
            Pattern.compile("([\\w.$]+)(:SUPERCLASS_REMOVED|\\[\\1]:INTERFACE_REMOVED)");
    private static final Pattern NOW_ABSTRACT =
            Pattern.compile("([\\w.$]+)(:CLASS_NOW_ABSTRACT|\\.\\w+\\([^)]*\\):METHOD_NOW_ABSTRACT)");

    private static final Pattern LOST_CONSTRUCTOR =
            Pattern.compile("(dev\\.stardust\\.ops\\.resource\\.[\\w$]+)[\\w.$]*\\([^)]*\\):CONSTRUCTOR_REMOVED");

    private final Version current;
    private final Path folder;

    /** @param folder for temporary files */
    JavaCompatibility(Version current, Path folder) {
        this.current = current;
        this.folder = folder;
    }

    /**
     * Fails with japicmp's report if a public or protected type or member of the older jars is gone or incompatible.
     *
     * @param included the packages and types to compare, or none to compare all
     */
    void compareJars(Version older, List<String> included) throws IOException {
        List<String> oldJars = moduleJars(older);
        require(!oldJars.isEmpty(), "found no module jars on the class path of " + older.home());
        List<URL> urls = new ArrayList<>();
        for (String jar : older.classPath().split(":")) {
            urls.add(Path.of(jar).toUri().toURL());
        }
        try (URLClassLoader loader =
                new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
            try {
                External.run(LIMIT_S, japicmp(older, included, hiddenTypes(oldJars, loader)));
            } catch (ToolException e) {
                if (!reportsOnlyHarmlessChanges(e.getMessage(), loader)) {
                    throw e;
                }
            }
        } catch (ClassNotFoundException e) {
            throw new IOException("cannot load " + e.getMessage() + " from " + older.home(), e);
        }
    }

    private List<String> japicmp(Version older, List<String> included, List<String> excluded) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                jdkTool("java"),
                "-cp",
                fetchJapicmp(),
                "japicmp.JApiCmp",
                "--old",
                String.join(";", moduleJars(older)),
                "--new",
                String.join(";", moduleJars(current)),
                "--old-classpath",
                older.classPath(),
                "--new-classpath",
                current.classPath(),
                "--exclude",
                String.join(";", excluded),
                "--ignore-missing-classes",
                "--only-incompatible",
                "--error-on-binary-incompatibility"));
        if (!included.isEmpty()) {
            command.addAll(List.of("--include", String.join(";", included)));
        }
        return command;
    }

    /**
     * Returns whether japicmp has failed only because of changes that no program can notice, or that the manual allows.
     *
     * @param older loads the older version's classes
     */
    static boolean reportsOnlyHarmlessChanges(String report, ClassLoader older) throws ClassNotFoundException {
        Matcher summary = SUMMARY.matcher(report);
        if (!summary.find()) {
            return false;
        }
        // Commas separate the changes, and also the parameters within a change.
        for (String change : summary.group(1).split(",(?![^(]*\\))", -1)) {
            if (!isLossOfHiddenSupertype(change, older)
                    && !isAbstractWithoutConstructor(change, older)
                    && !isLossOfRecordConstructor(change, older)) {
                return false;
            }
        }
        return true;
    }

    /** The records of requests and responses may gain components. */
    private static boolean isLossOfRecordConstructor(String change, ClassLoader older) throws ClassNotFoundException {
        Matcher lost = LOST_CONSTRUCTOR.matcher(change);
        return lost.matches() && Class.forName(lost.group(1), false, older).isRecord();
    }

    /** japicmp reports the members and public supertypes that were inherited through the lost type separately. */
    private static boolean isLossOfHiddenSupertype(String change, ClassLoader older) throws ClassNotFoundException {
        Matcher lost = LOST_SUPERTYPE.matcher(change);
        if (!lost.matches()) {
            return false;
        }
        Class<?> named = Class.forName(lost.group(1), false, older);
        return !isAccessible(change.endsWith("SUPERCLASS_REMOVED") ? named.getSuperclass() : named);
    }

    /** Becoming abstract breaks only programs that instantiate or extend a class, and both need a constructor. */
    private static boolean isAbstractWithoutConstructor(String change, ClassLoader older)
            throws ClassNotFoundException {
        Matcher changed = NOW_ABSTRACT.matcher(change);
        if (!changed.matches()) {
            return false;
        }
        Class<?> type = Class.forName(changed.group(1), false, older);
        return Modifier.isFinal(type.getModifiers())
                && Stream.of(type.getDeclaredConstructors()).allMatch(each -> Modifier.isPrivate(each.getModifiers()));
    }

    /** Types that are public themselves but nested in a type that is not. No program can name them, yet japicmp would compare them. */
    private static List<String> hiddenTypes(List<String> jars, ClassLoader loader)
            throws IOException, ClassNotFoundException {
        List<String> hidden = new ArrayList<>();
        for (String jar : jars) {
            for (String name : nestedTypes(jar)) {
                Class<?> type = Class.forName(name, false, loader);
                if (Modifier.isPublic(type.getModifiers()) && !isAccessible(type)) {
                    hidden.add(name);
                }
            }
        }
        return hidden;
    }

    private static List<String> nestedTypes(String jar) throws IOException {
        try (ZipFile zip = new ZipFile(jar)) {
            return zip.stream()
                    .map(ZipEntry::getName)
                    .filter(name -> name.contains("$") && name.endsWith(".class"))
                    .map(name -> name.substring(0, name.lastIndexOf('.')).replace('/', '.'))
                    .toList();
        }
    }

    private static boolean isAccessible(Class<?> type) {
        return type == null
                || ((type.getModifiers() & (Modifier.PUBLIC | Modifier.PROTECTED)) != 0
                        && isAccessible(type.getEnclosingClass()));
    }

    private static List<String> moduleJars(Version version) {
        return Stream.of(version.classPath().split(":"))
                .filter(jar -> jar.matches(
                        ".*/(hypervisor-native|cluster|chunk-actor|vm-actor|migration|scheduler|ops)-[0-9][^/]*"))
                .toList();
    }

    /** Returns the class path of japicmp. Only this check needs it, so it is not a dependency of the build. */
    private String fetchJapicmp() throws IOException {
        Path pom = Files.writeString(folder.resolve("japicmp.xml"), JAPICMP_POM);
        Path classPath = folder.resolve("japicmp.classpath");
        External.run(
                LIMIT_S,
                List.of("mvn", "-B", "-q", "-f", pom.toString(), CLASS_PATH_GOAL, "-Dmdep.outputFile=" + classPath));
        return Files.readString(classPath).strip();
    }

    /** Compiles a program that embeds nodes against the older version, and runs it with the current jars. */
    void runEmbeddingProgram(Version older) throws IOException {
        Path classes = Files.createDirectory(folder.resolve("program"));
        Path source = current.home().resolve("ops/src/test/java/" + PROGRAM.replace('.', '/') + ".java");
        External.run(
                LIMIT_S,
                List.of(
                        jdkTool("javac"),
                        "-proc:none",
                        "-cp",
                        older.classPath(),
                        "-d",
                        classes.toString(),
                        source.toString()));
        List<String> command = new ArrayList<>(List.of(jdkTool("java")));
        command.addAll(JvmOptions.ofNative());
        command.addAll(List.of("-cp", classes + ":" + current.classPath(), PROGRAM));
        command.addAll(List.of(classes.toString(), Integer.toString(LocalCluster.freePortBase(2))));
        External.run(LIMIT_S, command);
    }

    private static String jdkTool(String name) {
        return Path.of(System.getProperty("java.home"), "bin", name).toString();
    }
}
