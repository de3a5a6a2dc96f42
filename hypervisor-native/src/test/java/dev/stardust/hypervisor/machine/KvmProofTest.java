package dev.stardust.hypervisor.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class KvmProofTest {
    private static final int LIMIT_S = 1;

    @TempDir
    Path directory;

    private KvmSupport answer(String script) {
        return KvmProof.runProbe(List.of("sh", "-c", script), directory, LIMIT_S);
    }

    @ParameterizedTest
    @ValueSource(strings = {"exec sleep 30", "kill -KILL $$"})
    void aProbeThatHangsOrCrashesLeavesOnlyUnrelatedFiles(String script) throws IOException {
        for (String kernel : List.of("probe.elf", "test-guest.elf")) {
            Files.createFile(directory.resolve(kernel));
            Files.createFile(new SerialLogTimes(Files.createFile(directory.resolve(kernel + ".log"))).file());
        }
        Path unrelated = Files.createFile(directory.resolve("unrelated"));

        assertFalse(answer(script).usable());

        try (Stream<Path> files = Files.list(directory)) {
            assertEquals(List.of(unrelated), files.toList());
        }
    }

    @Test
    void theWarningOfATimeoutNamesCauseAndRemedy() {
        assertEquals(
                "the KVM probe timed out after 20 s. The host may be overloaded, or its KVM hangs. This node runs no guests on"
                        + " KVM until it restarts. Restart the node when the host is less busy",
                new KvmSupport(false, false, "the KVM probe timed out after 20 s", List.of(), true)
                        .timeoutWarning()
                        .orElseThrow());
    }

    @Test
    void probeThatTimedOutIsRepeatedButOneThatFailedIsNot() {
        String script = "if mkdir \"$0\" 2>/dev/null; then echo \"$1\"; else echo 'true true '; fi";
        String slow = "true false the probe's guest timed out after 5000 ms\ntimed-out";
        assertEquals(
                new KvmSupport(true, true, ""),
                KvmProof.runPatiently(List.of("sh", "-c", script, directory + "/slow", slow), directory, 60));
        assertEquals(
                new KvmSupport(true, false, "no cmpxchg16b"),
                KvmProof.runPatiently(
                        List.of("sh", "-c", script, directory + "/unfit", "true false no cmpxchg16b"), directory, 60));
    }

    @Test
    void parsesProbeResult() {
        assertEquals(new KvmSupport(true, true, ""), answer("echo 'true true '"));
        assertEquals(
                new KvmSupport(true, true, "", List.of(CpuTemplate.X86_64_V3)),
                answer("echo 'true true '; echo x86-64-v3"));
        assertEquals(new KvmSupport(true, false, "no cmpxchg16b here"), answer("echo 'true false no cmpxchg16b here'"));
    }

    @ParameterizedTest
    @CsvSource({
        "exec sleep 30, timed out after 1 s",
        "kill -ABRT $$, exited with code 134",
        "echo true true; exit 3, exited with code 3",
        "true, exited with code 0",
    })
    void kvmIsUnusableIfProbeHangsOrCrashes(String script, String why) {
        KvmSupport found = answer(script);
        assertFalse(found.usable() || found.linux());
        assertEquals(true, found.why().contains(why), found.why());
        assertEquals(why.startsWith("timed out"), found.timeoutWarning().isPresent());
    }
}
