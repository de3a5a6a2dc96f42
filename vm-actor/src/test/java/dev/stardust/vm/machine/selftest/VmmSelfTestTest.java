package dev.stardust.vm.machine.selftest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.machine.selftest.Attempt.Outcome;
import dev.stardust.vm.machine.selftest.SelfTestResult.State;
import dev.stardust.vm.machine.selftest.SelfTestState.Platform;
import dev.stardust.vm.machine.selftest.worker.Transcript;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.StoredFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VmmSelfTestTest {
    private static final Platform HOST = new Platform("cpu", "6.1", "0.3");
    private static final String GUEST = "aa";
    private static final KernelEntry KERNEL = new KernelEntry("6.1", new StoredFile(GUEST, 1, "bb"), null, "");

    @TempDir
    Path data;

    private final BlockingQueue<Outcome> outcomes = new LinkedBlockingQueue<>();
    private volatile Optional<KernelEntry> kernel = Optional.of(KERNEL);
    private volatile Optional<String> problem;

    private VmmSelfTest startNode() {
        return new VmmSelfTest(
                data.resolve("self-test.json"),
                HOST,
                () -> kernel,
                booted -> new Attempt(outcomes.take(), "why", "console"),
                found -> problem = found);
    }

    private static SelfTestState after(SelfTestState start, String attempts) {
        SelfTestState state = start;
        for (String outcome : attempts.split(" ")) {
            state = state.after(new Attempt(Outcome.valueOf(outcome), "why", ""), GUEST);
        }
        return state;
    }

    private static SelfTestState after(String attempts) {
        return after(new SelfTestState(HOST, null, null), attempts);
    }

    private static Transcript output(String lines) {
        return new Transcript(lines.replaceAll("(\\S+) ?", "selftest:$1\n"));
    }

    @ParameterizedTest
    @CsvSource({
        "PASSED, PASSED",
        "FAILED, FAILED",
        "SUSPECT, RUNNING",
        "SUSPECT SUSPECT, FAILED",
        "SUSPECT PASSED, PASSED",
        "SUSPECT INCONCLUSIVE, UNDECIDED",
        "INCONCLUSIVE INCONCLUSIVE INCONCLUSIVE, UNDECIDED",
        "INCONCLUSIVE FAILED, FAILED"
    })
    void onlyAFailedCheckOrARepeatedErrorMakesGuestsAvoidTheVmm(String attempts, State expected) {
        assertEquals(expected, after(attempts).result(GUEST).state());
        assertEquals(expected == State.FAILED, after(attempts).problem().isPresent());
    }

    @Test
    void anotherPlatformIsTestedAgainAndKeepsAFailureUntilItPasses() {
        for (Platform other : List.of(
                new Platform("other", "6.1", "0.3"),
                new Platform("cpu", "6.12", "0.3"),
                new Platform("cpu", "6.1", "0.4"))) {
            assertEquals(
                    State.RUNNING,
                    new SelfTestState(other, after("PASSED").verdict(), null)
                            .result(GUEST)
                            .state());
            SelfTestState failed = new SelfTestState(other, after("FAILED").verdict(), null);
            assertFalse(failed.isDecided(GUEST));
            assertTrue(after(failed, "INCONCLUSIVE").problem().isPresent());
            assertFalse(after(failed, "PASSED").problem().isPresent());
        }
    }

    @Test
    void anotherGuestKernelRepeatsOnlyAFailedTest() {
        assertTrue(after("PASSED").isDecided("other"));
        assertFalse(after("FAILED").isDecided("other"));
    }

    @ParameterizedTest
    @CsvSource({
        "stage:boot passed:AVX, 0, PASSED",
        "stage:boot failed:disk, 0, FAILED",
        "stage:boot error:ioctl, 0, SUSPECT",
        "stage:boot, 0, SUSPECT",
        "stage:boot, 134, SUSPECT",
        "stage:boot, 137, INCONCLUSIVE",
        "'', 1, INCONCLUSIVE"
    })
    void classifiesAnExit(String lines, int exitCode, Outcome expected) {
        assertEquals(expected, Attempt.exited(output(lines), exitCode, "").outcome());
    }

    @ParameterizedTest
    @CsvSource({"stage:boot, 1, SUSPECT", "stage:boot, 5, INCONCLUSIVE", "'', 0, INCONCLUSIVE"})
    void aTimeoutCountsOnlyOnAnIdleHost(String lines, int delayedS, Outcome expected) {
        assertEquals(
                expected,
                Attempt.timedOut(output(lines), Duration.ofSeconds(20), Duration.ofSeconds(delayedS), "")
                        .outcome());
    }

    @Test
    void swappingAndStolenTimeCountAsLoad() throws Exception {
        Files.writeString(
                data.resolve("stat"),
                "cpu  9 9 9 9 9 9 9 400 0 0\ncpu0 1 2 3 4 5 6 7 100 0 0\ncpu1 1 2 3 4 5 6 7 300 0 0\n");
        Files.writeString(
                Files.createDirectory(data.resolve("pressure")).resolve("memory"),
                "some avg10=0.00 total=3000000\nfull avg10=0.00 total=1000000\n");
        assertEquals(Duration.ofSeconds(5), HostStalls.total(data));
    }

    @Test
    void ignoresControlCharactersAndAnIncompleteLine() throws Exception {
        Path file = Files.writeString(data.resolve("console"), "selftest:failed:a\033b\r\nselftest:failed:c");
        assertEquals(List.of("ab"), Transcript.read(file).values(Transcript.FAILED));
    }

    @Test
    void guestsWaitForTheVerdictWhichSurvivesARestart() {
        kernel = Optional.empty();
        try (VmmSelfTest test = startNode()) {
            assertTrue(test.ensure().toCompletableFuture().isDone());
            assertEquals(State.UNDECIDED, test.result().state());
            kernel = Optional.of(KERNEL);
            CompletableFuture<Void> guest = test.ensure().toCompletableFuture();
            assertFalse(guest.isDone());
            outcomes.addAll(List.of(Outcome.SUSPECT, Outcome.SUSPECT));
            guest.join();
            assertTrue(problem.isPresent());
        }
        expectStoredFailure();
    }

    @Test
    void readsTheVerdictOfVersion1() throws Exception {
        Files.copy(
                Path.of(getClass()
                        .getResource("/golden/self-test-v1/self-test.json")
                        .toURI()),
                data.resolve("self-test.json"));
        expectStoredFailure();
    }

    private void expectStoredFailure() {
        problem = Optional.empty();
        try (VmmSelfTest test = startNode()) {
            assertTrue(test.ensure().toCompletableFuture().isDone());
            assertEquals(new SelfTestResult(State.FAILED, problem.orElseThrow(), "console"), test.result());
        }
    }

    @Test
    void aBusyHostStoresNothingAndLetsGuestsStart() {
        outcomes.add(Outcome.INCONCLUSIVE);
        try (VmmSelfTest test = startNode()) {
            test.ensure().toCompletableFuture().join();
            assertTrue(test.ensure().toCompletableFuture().isDone());
            assertEquals(State.UNDECIDED, test.result().state());
            assertEquals(Optional.empty(), problem);
            assertFalse(Files.exists(data.resolve("self-test.json")));
        }
    }

    @Test
    void aDamagedVerdictIsReplaced() throws Exception {
        Files.writeString(data.resolve("self-test.json"), "damaged");
        outcomes.add(Outcome.FAILED);
        try (VmmSelfTest test = startNode()) {
            test.ensure().toCompletableFuture().join();
        }
        expectStoredFailure();
    }
}
