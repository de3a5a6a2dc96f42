package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Starts Linux guests from a base, the saved state of another running VM. */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
@Tag("soak")
class PortableBaseTest {
    /** The host sets the guest's clock; the tolerance covers the duration of the command. */
    private static final long MAX_CLOCK_OFF_S = 5;

    /** The base must be old enough that a clock which was not set is noticed. */
    private static final long AGE_MS = 8_000;

    private static final String COUNT =
            """
            echo written before >/root/before
            n=0
            while :; do
              n=$((n + 1))
              echo $n >/run/count
              [ $n -eq 3 ] && echo warm
              sleep 0.1
            done
            """;

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @Test
    void twoVmsResumeFromOneBaseWithSeparateStateAndCorrectClocks() throws Exception {
        String printed = pair.run(
                        "-d",
                        "--net",
                        "none",
                        "--memory",
                        "144MiB", // No cached boot has this size, so the base and the boots are saved at once.
                        "--name",
                        "warm",
                        "--save-base",
                        "warmed",
                        "--save-when",
                        "warm",
                        "busybox",
                        "sh",
                        "-c",
                        COUNT)
                .ok()
                .out();
        assertTrue(printed.contains("base warmed saved: 144 MiB"), printed);
        int saved = count("warm");
        Thread.sleep(AGE_MS);
        assertTrue(count("warm") > saved, "the saved VM must keep running");
        pair.remove("warm");
        List<String> clones = List.of("clone-a", "clone-b");
        for (String clone : clones) {
            pair.cli().run("run", "--name", clone, "--base", "warmed").ok();
        }
        for (String clone : clones) {
            pair.awaitReady(clone);
            int began = count(clone);
            assertTrue(began >= 3, "the counter is " + began + ", lower than when the base was saved");
            assertEquals("written before\n", pair.shell(clone, "cat /root/before; echo " + clone + " >/root/own"));
            long guestS = Long.parseLong(pair.shell(clone, "date +%s").strip());
            long offS = System.currentTimeMillis() / 1000 - guestS;
            assertTrue(Math.abs(offS) <= MAX_CLOCK_OFF_S, clone + "'s clock is " + offS + " s behind");
            assertTrue(count(clone) > began, clone + " must keep counting");
        }
        for (String clone : clones) {
            assertEquals(clone + "\n", pair.shell(clone, "sync; cat /root/own"));
        }
        if (PortableNodes.ON_QEMU) {
            assertNotEquals(pair.qemu("clone-a").pid(), pair.qemu("clone-b").pid());
        }
        for (String clone : clones) {
            pair.remove(clone);
        }
    }

    private static int count(String vm) throws Exception {
        return Integer.parseInt(
                pair.shell(vm, "until n=$(cat /run/count) && [ -n \"$n\" ]; do sleep 0.05; done; echo $n")
                        .strip());
    }
}
