package dev.stardust.chaos.report;

import dev.stardust.chaos.report.SurefireReport.Outcome;
import dev.stardust.chaos.report.SurefireReport.TestCase;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Summarizes a test run from Surefire's reports: where the time went, how many tests ran on the host and in lab
 * machines, which failed, and which did not run. It lists all tests in {@code target/tests.txt}, which is identical on
 * every host.
 */
public final class TestRun {
    /** Starts the reason of a test that needs something that this host lacks. Any other skip fails the run. */
    public static final String NOT_RUN_HERE = "not run here: ";

    private static final Pattern HOST_LACKS = Pattern.compile(NOT_RUN_HERE + "(\\S.*)");
    private static final int MAX_MESSAGE_LENGTH = 300;
    private static final int SLOWEST_CLASSES = 10;
    private static final int LEAST_LISTED_S = 4;

    private final Map<String, Integer> tests = new TreeMap<>();
    private final Map<String, Integer> places = new TreeMap<>();
    private final Map<String, Double> classSeconds = new TreeMap<>();
    private final Set<String> classes = new TreeSet<>();
    private final Set<String> emptyReports = new TreeSet<>();
    private final List<String> skipped = new ArrayList<>();
    private final List<String> notRunHere = new ArrayList<>();
    private final List<String> failed = new ArrayList<>();
    private int passed;

    private TestRun() {}

    /** Reads the reports of all modules of a project. */
    static TestRun read(Path project, List<String> inLabs) throws IOException {
        TestRun run = new TestRun();
        for (Path report : found(project, "target/surefire-reports", "TEST-.*\\.xml")) {
            String directory = report.getParent().getFileName().toString();
            String place = inLabs.contains(directory) ? "in lab machines" : "on this host";
            run.add(SurefireReport.read(report), place);
        }
        return run;
    }

    private static List<Path> found(Path project, String directory, String name) throws IOException {
        List<Path> found = new ArrayList<>();
        for (Path module : modules(project)) {
            Path inside = module.resolve(directory);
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
            return folders.filter(directory -> Files.exists(directory.resolve("pom.xml")))
                    .sorted()
                    .toList();
        }
    }

    private void add(SurefireReport report, String place) {
        classSeconds.merge(shortName(report.type()), report.seconds(), Double::sum);
        if (report.cases().isEmpty()) {
            emptyReports.add(topLevel(report.type()));
        }
        for (TestCase test : report.cases()) {
            classes.add(topLevel(test.type()));
            // Arguments and invocation numbers vary between runs.
            String name = shortName(test.type()) + " " + test.method().replaceFirst("[({\\[].*", "");
            tests.merge(name, 1, Integer::sum);
            if (test.outcome() != Outcome.SKIPPED) {
                places.merge(place, 1, Integer::sum);
            }
            switch (test.outcome()) {
                case PASSED -> passed++;
                case FAILED -> failed.add(test.message().isBlank() ? name : name + ": " + line(test.message()));
                case SKIPPED -> addSkipped(name, test);
            }
        }
    }

    private void addSkipped(String name, TestCase test) {
        Matcher reason = HOST_LACKS.matcher(test.message() + "\n" + test.details());
        if (reason.find()) {
            notRunHere.add(name + ": " + line(reason.group(1)));
        } else {
            skipped.add(name);
        }
    }

    private static String topLevel(String type) {
        return type.replaceFirst("\\$.*", "");
    }

    private static String shortName(String type) {
        return type.replaceFirst("^dev\\.stardust\\.", "");
    }

    private static String line(String message) {
        String text = message.strip().replaceAll("\\s+", " ");
        return text.length() > MAX_MESSAGE_LENGTH ? text.substring(0, MAX_MESSAGE_LENGTH) + "..." : text;
    }

    /** Test classes that started but ran no test. Surefire records no skip for a failed assumption in {@code @BeforeAll}. */
    private List<String> abortedClasses() {
        return emptyReports.stream().filter(type -> !classes.contains(type)).toList();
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

    /** Prints the stages that {@code scripts/test.sh} has recorded, as lines of seconds and a name, and the slowest classes. */
    private void printTimes(Path project, PrintStream out) throws IOException {
        Path stages = project.resolve("target/stages.txt");
        if (Files.exists(stages)) {
            out.println("stardust: time of each stage (some run in parallel):");
            for (String line : Files.readAllLines(stages)) {
                String[] fields = line.split(" ", 2);
                printTime(out, Long.parseLong(fields[0]), fields[1]);
            }
        }
        out.println("stardust: the most expensive classes:");
        classSeconds.entrySet().stream()
                .sorted(Map.Entry.<String, Double>comparingByValue().reversed())
                .limit(SLOWEST_CLASSES)
                .forEach(type -> printTime(out, Math.round(type.getValue()), type.getKey()));
    }

    /** Returns the lines of {@code scripts/test-times.txt}, from which a run estimates its progress. */
    private List<String> timesForProgress() {
        return classSeconds.entrySet().stream()
                .filter(type -> type.getValue() >= LEAST_LISTED_S)
                .map(type -> Math.round(type.getValue()) + " " + type.getKey())
                .toList();
    }

    private static void printTime(PrintStream out, long seconds, String name) {
        out.printf(Locale.ROOT, "  %3d:%02d  %s%n", seconds / 60, seconds % 60, name);
    }

    private void printSummary(PrintStream out) {
        out.println("stardust: tests that ran "
                + places.entrySet().stream()
                        .map(place -> place.getKey() + ": " + place.getValue())
                        .collect(Collectors.joining(", ")));
        skipped.forEach(test -> out.println("stardust: skipped: " + test));
        notRunHere.forEach(test -> out.println("stardust: " + NOT_RUN_HERE + test));
        failed.forEach(test -> out.println("stardust: failed: " + test));
    }

    /** Prints the summary. Returns 0 if all expected tests ran and passed. */
    static int judge(Path project, List<String> inLabs, boolean whole, PrintStream out) throws IOException {
        TestRun run = read(project, inLabs);
        run.printTimes(project, out);
        run.printSummary(out);
        List<String> missing = whole ? run.classesNotRun(project) : run.abortedClasses();
        missing.forEach(name -> out.println("stardust: test class did not run: " + name));
        if (whole) {
            Path list = Files.createDirectories(project.resolve("target")).resolve("tests.txt");
            Files.write(
                    list,
                    run.tests.entrySet().stream()
                            .map(test -> test.getKey() + " " + test.getValue())
                            .toList());
            Files.write(list.resolveSibling("test-times.txt"), run.timesForProgress());
            out.println("stardust: all tests are listed in target/tests.txt");
        }
        out.println(run.passed + " passed, " + run.failed.size() + " failed"
                + (run.skipped.isEmpty() ? "" : ", " + run.skipped.size() + " skipped, which fails the run")
                + (run.notRunHere.isEmpty() ? "" : ", " + run.notRunHere.size() + " not run here"));
        return run.failed.isEmpty() && missing.isEmpty() && run.skipped.isEmpty() && !run.tests.isEmpty() ? 0 : 1;
    }

    /**
     * Arguments: the project's directory, the comma-separated report directories of tests that ran in lab machines, and
     * any third argument if only some tests were selected.
     */
    public static void main(String[] args) throws IOException {
        System.exit(judge(Path.of(args[0]), List.of(args[1].split(",")), args.length < 3, System.out));
    }
}
