package dev.stardust.chaos.report;

import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamConstants;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/**
 * Summarizes a test run from Surefire's reports: how many tests ran on the host and in lab machines, which failed, and
 * which classes did not run. It lists all tests in {@code target/tests.txt}, which is identical on every host.
 */
public final class TestRun {
    private static final int MOST_OF_A_MESSAGE = 300;

    private final Map<String, Integer> tests = new TreeMap<>();
    private final Map<String, Integer> places = new TreeMap<>();
    private final Set<String> classes = new TreeSet<>();
    private final List<String> skipped = new ArrayList<>();
    private final List<String> failed = new ArrayList<>();

    /** Tests that failed at first and passed on retry. */
    private final List<String> again = new ArrayList<>();

    private int passed;
    private String current = "";

    private TestRun() {}

    /** Reads the reports of all modules of a project. */
    static TestRun read(Path project, List<String> inLabs) throws IOException {
        TestRun run = new TestRun();
        for (Path report : found(project, "target/surefire-reports", "TEST-.*\\.xml")) {
            String folder = report.getParent().getFileName().toString();
            String place = inLabs.contains(folder) ? "in lab machines" : "on this host";
            run.add(report, place);
        }
        return run;
    }

    private static List<Path> found(Path project, String folder, String name) throws IOException {
        List<Path> found = new ArrayList<>();
        for (Path module : modules(project)) {
            Path inside = module.resolve(folder);
            if (Files.isDirectory(inside)) {
                try (Stream<Path> files = Files.walk(inside)) {
                    files.filter(file -> file.getFileName().toString().matches(name))
                            .forEach(found::add);
                }
            }
        }
        return found;
    }

    private static List<Path> modules(Path project) throws IOException {
        try (Stream<Path> folders = Files.list(project)) {
            return folders.filter(folder -> Files.exists(folder.resolve("pom.xml")))
                    .sorted()
                    .toList();
        }
    }

    private void add(Path report, String place) throws IOException {
        XMLInputFactory factory = XMLInputFactory.newInstance();
        factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
        try (InputStream in = Files.newInputStream(report)) {
            XMLStreamReader xml = factory.createXMLStreamReader(in);
            String bad = null;
            boolean left = false;
            while (xml.hasNext()) {
                int event = xml.next();
                if (event == XMLStreamConstants.START_ELEMENT) {
                    switch (xml.getLocalName()) {
                        case "testcase" -> {
                            current =
                                    name(xml.getAttributeValue(null, "classname"), xml.getAttributeValue(null, "name"));
                            bad = null;
                            left = false;
                        }
                        case "flakyFailure", "flakyError" ->
                            again.add(current + ": " + line(xml.getAttributeValue(null, "message")));
                        case "failure", "error" -> bad = line(xml.getAttributeValue(null, "message"));
                        case "skipped" -> left = true;
                        default -> {
                            // Output and properties.
                        }
                    }
                } else if (event == XMLStreamConstants.END_ELEMENT
                        && xml.getLocalName().equals("testcase")) {
                    count(place, bad, left);
                }
            }
        } catch (XMLStreamException e) {
            throw new IOException(report + " is damaged: " + e.getMessage(), e);
        }
    }

    /** The test's name without arguments and invocation numbers, which vary between runs. */
    private String name(String type, String method) {
        classes.add(type.replaceFirst("\\$.*", ""));
        return type.replaceFirst("^dev\\.stardust\\.", "") + " " + method.replaceFirst("[({\\[].*", "");
    }

    private static String line(String message) {
        String text = message == null ? "" : message.strip().replaceAll("\\s+", " ");
        return text.length() > MOST_OF_A_MESSAGE ? text.substring(0, MOST_OF_A_MESSAGE) + "..." : text;
    }

    /** Counts one test. {@code bad} is its failure message, or null, and {@code left} is true if it was skipped. */
    private void count(String place, String bad, boolean left) {
        if (left) {
            skipped.add(current);
            return;
        }
        tests.merge(current, 1, Integer::sum);
        places.merge(place, 1, Integer::sum);
        if (bad != null) {
            failed.add(bad.isEmpty() ? current : current + ": " + bad);
        } else {
            passed++;
        }
    }

    /** Test classes that were built and are in no report. */
    List<String> classesNotRun(Path project) throws IOException {
        List<String> missing = new ArrayList<>();
        for (Path module : modules(project)) {
            Path built = module.resolve("target/test-classes");
            if (Files.isDirectory(built)) {
                try (Stream<Path> files = Files.walk(built)) {
                    files.map(file -> built.relativize(file).toString())
                            .filter(name -> name.matches(".*Test\\.class") && !name.contains("$"))
                            .map(name -> name.replaceAll("\\.class$", "").replace('/', '.'))
                            .filter(name -> !classes.contains(name) && !isSoak(module, name))
                            .forEach(missing::add);
                }
            }
        }
        return missing;
    }

    /** Whether the whole class runs only in {@code stardust soak tests}. */
    private static boolean isSoak(Path module, String type) {
        Path source = module.resolve("src/test/java/" + type.replace('.', '/') + ".java");
        try {
            return Files.exists(source) && Files.readAllLines(source).contains("@Tag(\"soak\")");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void printSummary(PrintStream out) {
        out.println("stardust: tests that ran "
                + places.entrySet().stream()
                        .map(place -> place.getKey() + ": " + place.getValue())
                        .collect(Collectors.joining(", ")));
        skipped.forEach(test -> out.println("stardust: skipped: " + test));
        again.forEach(test -> out.println("stardust: passed only on retry: " + test));
        failed.forEach(test -> out.println("stardust: failed: " + test));
    }

    /** Prints the summary. Returns 0 if all expected tests ran and passed. */
    static int judge(Path project, List<String> inLabs, boolean whole, PrintStream out) throws IOException {
        TestRun run = read(project, inLabs);
        run.printSummary(out);
        List<String> missing = whole ? run.classesNotRun(project) : List.of();
        missing.forEach(name -> out.println("stardust: test class did not run: " + name));
        if (whole) {
            Path list = Files.createDirectories(project.resolve("target")).resolve("tests.txt");
            Files.write(
                    list,
                    run.tests.entrySet().stream()
                            .map(test -> test.getKey() + " " + test.getValue())
                            .toList());
            out.println("stardust: all tests are listed in target/tests.txt");
        }
        out.println(run.passed + " passed, " + run.failed.size() + " failed");
        return run.failed.isEmpty() && missing.isEmpty() && run.skipped.isEmpty() && run.passed > 0 ? 0 : 1;
    }

    /**
     * Arguments: the project's directory, the comma-separated report directories of tests that ran in lab machines, and
     * any third argument if only some tests were selected.
     */
    public static void main(String[] args) throws IOException {
        System.exit(judge(Path.of(args[0]), List.of(args[1].split(",")), args.length < 3, System.out));
    }
}
