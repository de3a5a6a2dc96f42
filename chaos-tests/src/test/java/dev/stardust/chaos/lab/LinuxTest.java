package dev.stardust.chaos.lab;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.lab.cases.LinuxCases;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;

/**
 * Boots unmodified Linux on Stardust's VMM. Each case is one test; the cases run together in a few emulated lab
 * machines, or on this host.
 */
@Tag("linux")
class LinuxTest {
    private static final Path DIRECTORY = Path.of("target", "lab").toAbsolutePath();

    /** A lab with one CPU keeps one processor busy. */
    private static final int LABS_AT_A_TIME = 2;

    private static final int STOP_LIMIT_S = 20;

    private static final ExecutorService LABS = Executors.newFixedThreadPool(LABS_AT_A_TIME);

    /** The names of the cases to run, for development; empty to run all. */
    private static final List<String> ONLY = Stream.of(
                    System.getenv().getOrDefault("STARDUST_LINUX_CASES", "").split(","))
            .filter(name -> !name.isBlank())
            .toList();

    /** The cases outside the soak. They fill two labs of about the same duration. */
    private static final Set<String> USUAL = Set.of("host-kvm", "test-guest", "devices", "agent");

    private static LinuxRun run;

    @BeforeAll
    static void start() throws IOException {
        run = new LinuxRun(LinuxMode.fromEnvironment(), DIRECTORY);
        System.out.println("LinuxTest: guests run in " + run.place() + ", consoles are kept in " + DIRECTORY);
        if (!ONLY.isEmpty()) {
            System.out.println("LinuxTest: only " + ONLY + ", as STARDUST_LINUX_CASES says");
        }
    }

    private static Future<List<Verdict>> lab(String name, List<LinuxCase> cases) {
        return LABS.submit(() -> cases.isEmpty() ? List.of() : run.run(name, cases));
    }

    private static List<LinuxCase> chosen(List<LinuxCase> cases, Predicate<LinuxCase> wanted) {
        return cases.stream()
                .filter(wanted)
                .filter(each -> ONLY.isEmpty() || ONLY.contains(each.name()))
                .toList();
    }

    @AfterAll
    static void end() throws IOException, InterruptedException {
        LABS.shutdownNow();
        LABS.awaitTermination(STOP_LIMIT_S, TimeUnit.SECONDS);
        run.close();
    }

    @TestFactory
    Stream<DynamicTest> mainCases() throws Exception {
        return inLabs(each -> USUAL.contains(each.name()));
    }

    @TestFactory
    @Tag("soak")
    Stream<DynamicTest> soakCases() throws Exception {
        return inLabs(each -> !USUAL.contains(each.name()));
    }

    private static Stream<DynamicTest> inLabs(Predicate<LinuxCase> wanted) throws Exception {
        List<Verdict> verdicts = new ArrayList<>();
        // The longest first.
        for (Future<List<Verdict>> lab : List.of(
                lab("node-parts", chosen(LinuxCases.withNodeParts(), wanted)),
                lab("discs", chosen(LinuxCases.withDiscs(), wanted)),
                lab("simple", chosen(LinuxCases.simple(), wanted)))) {
            verdicts.addAll(lab.get());
        }
        // Runs last: a lab with several CPUs needs both processors, and fails when it shares them.
        List<LinuxCase> several = chosen(LinuxCases.withSeveralCpus(), wanted);
        if (!several.isEmpty()) {
            verdicts.addAll(run.runWithSeveralCpus("several-cpus", several));
        }
        return tests(verdicts);
    }

    private static Stream<DynamicTest> tests(List<Verdict> verdicts) {
        return verdicts.stream()
                .map(v -> DynamicTest.dynamicTest(v.name(), () -> {
                    System.out.println("LinuxTest: " + v.name() + ": " + v.detail());
                    assertTrue(v.ok(), v::describe);
                    if (LinuxCases.named(v.name()).hasRoot()) {
                        String sum = RootImage.checked(run.resultOfRoot(), "/data");
                        assertTrue(v.detail().contains(LinuxCase.DATA + sum), () -> v.describe() + "\ndata is " + sum);
                    }
                }));
    }
}
