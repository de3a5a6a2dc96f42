package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Changes running Linux guests through their deployment file and through commands, and checks that the two agree. */
@Tag("linux-portable")
@Tag("soak")
@Timeout(600)
@ExtendWith(PortableNodes.Pair.class)
class PortableLiveDeployTest {
    private static final String BOOT_ID = "cat /proc/sys/kernel/random/boot_id";

    private static PortableNodes pair;

    @TempDir
    static Path directory;

    @BeforeAll
    static void take(PortableNodes nodes) {
        pair = nodes;
    }

    private static Cli.Answer type(String line) throws Exception {
        return pair.cli().runLong(line.split(" ", -1));
    }

    private static Cli.Answer file(String command, String vm, String fields) throws Exception {
        String text =
                """
                name: %s
                update: {healthyS: 5}
                vms:
                - {name: %s, image: busybox, memory: 128MiB, hypervisor: %s, command: [sleep, '100000'], %s}
                """
                        .formatted(vm, vm, PortableNodes.HYPERVISOR, fields);
        return type(command + " " + Files.writeString(directory.resolve(vm + ".yaml"), text));
    }

    private static void assertPrints(Cli.Answer answer, String text) {
        assertTrue(answer.ok().out().replaceAll(" +", " ").contains(text), answer::toString);
    }

    @Test
    void aDeployRevertsDriftWithoutLosingData() throws Exception {
        String smaller = "diskSize: 1GiB, restart: always";
        String fields = "diskSize: 2GiB, restart: always";
        file("deploy", "drifter", smaller).ok();
        String boot = pair.shell("drifter", BOOT_ID);
        Cli.Answer grown = file("deploy", "drifter", fields).ok();
        assertTrue(grown.err().contains("updating drifter without a restart (changed: diskSize)"), grown::toString);
        assertEquals("4194304\n", pair.shell("drifter", "cat /sys/block/vda/size"));
        file("deploy", "drifter", smaller).refused(6, "cannot shrink a disk of VM drifter from 2048 MiB");

        type("update drifter --disk-size 3GiB").ok();
        type("device add drifter --disk 16MiB").ok();
        type("device add drifter --volume drifted:/data:size=32MiB").ok();
        pair.shell("drifter", "echo disk >/dev/vdb; echo volume >/data/file");

        assertPrints(file("plan", "drifter", fields), "disks (drift), volumes (drift), diskSize (drift; kept)");
        file("deploy", "drifter", fields).ok();
        assertEquals("vda\n", pair.shell("drifter", "ls /sys/block | grep vd"));
        assertPrints(type("device ls drifter"), "disk-1 disk detached");
        assertPrints(file("plan", "drifter", fields), "drifter same");

        type("device add drifter --disk disk-1").ok();
        type("device add drifter --volume drifted:/data").ok();
        assertEquals(boot + "disk\nvolume\n", pair.shell("drifter", BOOT_ID + "; head -1 /dev/vdb; cat /data/file"));
        type("deployment rm --force drifter").ok();
        type("volume rm drifted").ok();
    }

    @Test
    void anUnhealthyChangeIsRolledBackLiveAndAFixedFieldRestarts() throws Exception {
        String health =
                "health: {command: [sh, -c, '! grep -q ^cpu2 /proc/stat'], intervalS: 1, timeoutS: 20, retries: 1}, ";
        file("deploy", "picky", health + "cpus: 1").ok();
        String boot = pair.shell("picky", BOOT_ID);

        Cli.Answer failed = file("deploy", "picky", health + "cpus: 3");
        assertTrue(failed.code() == 6 && failed.err().contains("the update was rolled back"), failed::toString);
        assertEquals(boot + "1\n", pair.shell("picky", BOOT_ID + "; nproc; echo unsynced >/kept"));

        type("update picky --max-cpus 2").refused(4, "stardust stop picky && stardust update picky --max-cpus 2");
        assertPrints(file("plan", "picky", health + "cpus: 2, maxCpus: 2"), "cpus (live), maxCpus (restart: ");
        file("deploy", "picky", health + "cpus: 2, maxCpus: 2").ok();
        assertNotEquals(boot, pair.shell("picky", BOOT_ID));
        assertEquals("2\nunsynced\n", pair.shell("picky", "nproc; cat /kept"));
        type("deployment rm --force picky").ok();
    }
}
