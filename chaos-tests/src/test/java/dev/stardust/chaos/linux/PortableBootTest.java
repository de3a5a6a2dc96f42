package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests the boots that are cached before any disk is read. */
@Tag("linux-portable")
@Timeout(300)
@ExtendWith(PortableNodes.Pair.class)
class PortableBootTest {
    /** The time at which the kernel started init identifies the boot that a guest descends from. */
    private static final String IDENTITY =
            "dmesg | grep 'Run /init'; hostname; cat /etc/machine-id /proc/sys/kernel/random/boot_id"
                    + " /sys/class/net/eth0/address; head -c 16 /dev/urandom | md5sum";

    private static final int MACHINE_ID = 2;
    private static final int BOOT_ID = 3;

    private static List<String> identity(PortableNodes pair, String vm) throws Exception {
        pair.awaitReady(vm);
        return pair.shell(vm, IDENTITY).lines().toList();
    }

    @Test
    void vmsWithVolumesShareOneBootButNothingElse(PortableNodes pair) throws Exception {
        // No other test has this size, so there is no cached boot.
        for (String vm : List.of("boot-a", "boot-b")) {
            pair.cli()
                    .run("volume", "create", vm, "--host", "node-1", "--size", vm.equals("boot-a") ? "32MiB" : "96MiB")
                    .ok();
            pair.run("-d", "--name", vm, "-m", "202MiB", "-v", vm + ":/data", "busybox", "sleep", "1000")
                    .ok();
        }

        List<String> a = identity(pair, "boot-a");
        List<String> b = identity(pair, "boot-b");
        assertEquals(a.get(0), b.get(0), "one VM has waited for the boot of the other");
        for (int line = 1; line < a.size(); line++) {
            assertNotEquals(a.get(line), b.get(line));
        }
        String rootOrVolume = "dmesg | grep -m 1 -E 'EXT4-fs .vda|vdb'";
        String first = pair.shell("boot-a", rootOrVolume);
        assertTrue(first.contains("EXT4-fs (vda"), "the shared boot must not have read a volume: " + first);
        assertEquals(first, pair.shell("boot-b", rootOrVolume), "the root was mounted once for both");
        assertEquals("196608\n", pair.shell("boot-b", "cat /sys/block/vdb/size"));
        assertEquals(
                "65536\n",
                pair.shell("boot-a", "cat /sys/block/vdb/size; echo row >/data/rows; echo root >/note; sync"));

        pair.guestProcess("boot-a").destroyForcibly();
        pair.awaitState("boot-a", "failed");
        pair.cli().run("start", "boot-a").ok();

        List<String> again = identity(pair, "boot-a");
        assertEquals(a.subList(0, MACHINE_ID + 1), again.subList(0, MACHINE_ID + 1));
        assertNotEquals(a.get(BOOT_ID), again.get(BOOT_ID));
        pair.cli().run("migrate", "boot-a", "--to", "node-2").ok();
        assertEquals(again.subList(0, BOOT_ID + 1), identity(pair, "boot-a").subList(0, BOOT_ID + 1));
        assertEquals("row\nroot\n", pair.shell("boot-a", "cat /data/rows /note"));
        pair.remove("boot-a");
        pair.remove("boot-b");
        pair.cli().run("volume", "rm", "boot-a", "boot-b").ok();
    }

    @Test
    @Tag("soak")
    void aRebuiltImageResumesTheKernelAndMapsItsOwnLayers(PortableNodes pair) throws Exception {
        Set<String> boots = new HashSet<>();
        String image = "busybox";
        for (String version : List.of("rebuilt-1", "rebuilt-2", "rebuilt-3")) {
            // A guest of this size gets a copy of the cached boot.
            String memory = image.equals("busybox") ? "256MiB" : "1100MiB";
            pair.run("-d", "--name", "rebuilt", "-m", memory, image, "sleep", "1000")
                    .ok();
            if (!image.equals("busybox")) {
                boots.add(identity(pair, "rebuilt").get(0));
                assertEquals(image + "\n", pair.shell("rebuilt", "test -e /sys/block/pmem0/pmem0p2 && cat /version"));
            }
            pair.shell("rebuilt", "echo " + version + " >/version");
            pair.cli().run("commit", "rebuilt", version).ok();
            pair.remove("rebuilt");
            image = version;
        }
        assertEquals(1, boots.size(), boots.toString());
        pair.cli().run("image", "rm", "rebuilt-1", "rebuilt-2", "rebuilt-3").ok();
    }
}
