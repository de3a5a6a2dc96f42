package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.platform.Programs;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the ACPI tables that the firmware leaves in guest RAM, for what Linux 6.12 needs to hotplug a vCPU. */
class AbsentCpusTest {
    @Test
    void absentCpusAreOnlineCapable(@TempDir Path dir) throws Exception {
        // The firmware finds nothing to boot and resets the machine, so QEMU exits.
        String command = Programs.QEMU + " -nodefaults -display none -accel tcg -smp 1,maxcpus=3 -m 16"
                + " -object memory-backend-file,id=ram,size=16M,mem-path=ram,share=on -no-reboot -boot reboot-timeout=0"
                + " -machine memory-backend=ram,type=" + MachineTypes.here();
        ProcessBuilder builder = new ProcessBuilder(command.split(" ", -1))
                .directory(dir.toFile())
                .redirectErrorStream(true)
                .redirectOutput(dir.resolve("log").toFile());
        builder.environment().putAll(Preload.environment(dir, null, null));
        Process qemu = builder.start();
        try {
            assertTrue(qemu.waitFor(2, TimeUnit.MINUTES), "QEMU did not exit");
            assertEquals(0, qemu.exitValue(), Files.readString(dir.resolve("log")));
        } finally {
            qemu.destroyForcibly();
        }

        byte[] ram = Files.readAllBytes(dir.resolve("ram"));
        ByteBuffer fadt = table(ram, "FACP");
        assertEquals("6.3", fadt.get(8) + "." + fadt.get(131));
        ByteBuffer madt = table(ram, "APIC");
        List<Integer> flags = new ArrayList<>();
        for (int at = 44; madt.get(at) == 0; at += 8) {
            flags.add(madt.getInt(at + 4));
        }
        assertEquals(List.of(1, 2, 2), flags, "1 is enabled, 2 is online capable");
    }

    private static ByteBuffer table(byte[] ram, String signature) {
        Matcher header = Pattern.compile(signature + ".{6}BOCHS ", Pattern.DOTALL)
                .matcher(new String(ram, StandardCharsets.ISO_8859_1));
        assertTrue(header.find(), "no table " + signature);
        ByteBuffer table = ByteBuffer.wrap(ram).position(header.start()).slice().order(ByteOrder.LITTLE_ENDIAN);
        assertEquals(
                0, (byte) IntStream.range(0, table.getInt(4)).map(table::get).sum(), "checksum of " + signature);
        return table;
    }
}
