package dev.stardust.ops.cli.run;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.vm.WholeCpus;
import org.junit.jupiter.api.Test;

class GuestOptionsTest {

    @Test
    void generatesAValidVmName() {
        assertTrue(ImageOptions.nameFor("alpine").matches("alpine-[a-z0-9]{6}"));
        assertTrue(ImageOptions.nameFor("a".repeat(40)).matches("[a-z0-9-]{1,40}"));
    }

    @Test
    void rejectsConflictingOptions() {
        CliRun volume = CliRun.of("run", "-v", "/srv", "alpine", "-d");
        assertEquals(GuestSessions.OWN_FAILURE, volume.code());
        assertTrue(volume.err().contains("expected NAME:/path or ./directory:/path"), volume.err());
        CliRun kernel = CliRun.of("run", "alpine", "--kernel", "vmlinuz");
        assertEquals(GuestSessions.OWN_FAILURE, kernel.code());
        assertTrue(kernel.err().contains("an IMAGE defines how it boots"), kernel.err());
        CliRun old = CliRun.of("run", "--name", "x", "--rm");
        assertEquals(CliException.USAGE, old.code());
        assertEquals(CliException.USAGE, CliRun.of("run", "x.iso", "sh").code());
        assertEquals(CliException.USAGE, CliRun.of("cp", "a", "b").code());
    }

    @Test
    void cpusAreWhole() {
        assertEquals(2, new WholeCpus().convert("2.0"));
        CliRun half = CliRun.of("run", "--cpus", "0.5", "alpine");
        assertTrue(half.err().contains("a VM needs a whole number of CPUs"), half.err());
    }
}
