package dev.stardust.ops.setup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.setup.RuntimeChecks.Defect;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RuntimeChecksTest {
    private static final Optional<String> NONE = Optional.empty();

    private static RuntimeChecks without(String missing) {
        return new RuntimeChecks(program -> !program.equals(missing), "restart");
    }

    @ParameterizedTest
    @CsvSource({"nft, true", "ip, true", "sysctl, true", "dnsmasq, true", "passt, false"})
    void missingNatProgramFailsContainersAndKvmButNotQemu(String program, boolean bridge) {
        Optional<Defect> nat = without(program).natDefect(bridge, true);
        Finding containers = without(program).containers(NONE, NONE, nat).orElseThrow();
        assertEquals("warning", containers.status());
        assertTrue(containers.message().endsWith("cannot find " + program), containers::toString);
        assertEquals("error", RuntimeChecks.network(nat, true, true).status());
        assertEquals("warning", RuntimeChecks.network(nat, true, false).status());
        assertEquals("ok", RuntimeChecks.network(nat, false, false).status());
        assertEquals(Optional.empty(), without(program).natDefect(!bridge, true));
    }

    @Test
    void kernelWithoutNftablesIsReported() {
        assertEquals(
                "sudo modprobe nf_tables",
                without("").natDefect(true, false).orElseThrow().fix());
    }

    @Test
    void nodeThatStartedBeforeTheHostWasFixedMustRestart() {
        assertEquals(Optional.empty(), without("").containers(NONE, NONE, Optional.empty()));
        assertEquals(
                "restart",
                without("")
                        .containers(NONE, Optional.of("no erofs"), Optional.empty())
                        .orElseThrow()
                        .fix());
    }

    @Test
    void imageProgramsMayBeInSbin() {
        assertEquals("warning", without("mke2fs").imageTools(program -> false).status());
        assertEquals("ok", without("mke2fs").imageTools(program -> true).status());
    }
}
