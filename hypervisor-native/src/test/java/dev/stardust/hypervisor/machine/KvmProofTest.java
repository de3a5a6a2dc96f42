package dev.stardust.hypervisor.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KvmProofTest {
    private static final int LIMIT_S = 1;

    private static KvmSupport answer(String script) {
        return KvmProof.answer(List.of("sh", "-c", script), LIMIT_S);
    }

    @Test
    void whatTheProcessFoundOutIsTaken() {
        assertEquals(new KvmSupport(true, true, ""), answer("echo 'true true '"));
        assertEquals(
                new KvmSupport(true, true, "", List.of(CpuTemplate.X86_64_V3)),
                answer("echo 'true true '; echo x86-64-v3"));
        assertEquals(new KvmSupport(true, false, "no cmpxchg16b here"), answer("echo 'true false no cmpxchg16b here'"));
    }

    @ParameterizedTest
    @CsvSource({
        "exec sleep 30, not found out within 1 s",
        "kill -ABRT $$, ended with code 134",
        "echo true true; exit 3, ended with code 3",
        "true, ended with code 0",
    })
    void aKvmThatHangsOrEndsTheProcessIsNotUsed(String script, String why) {
        KvmSupport found = answer(script);
        assertFalse(found.usable() || found.linux());
        assertEquals(true, found.why().contains(why), found.why());
    }
}
