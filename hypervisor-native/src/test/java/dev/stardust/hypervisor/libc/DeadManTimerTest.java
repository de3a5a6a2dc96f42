package dev.stardust.hypervisor.libc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class DeadManTimerTest {
    private static final int BY_SIGKILL = 128 + 9;

    /** Arms the timer. Then either disarms it and exits after the deadline, or stops its own process. */
    public static void main(String[] how) throws IOException, InterruptedException {
        DeadManTimer timer = new DeadManTimer();
        timer.set(DeadManTimer.nowNs() + TimeUnit.SECONDS.toNanos(1));
        if (how[0].equals("cleared")) {
            timer.set(DeadManTimer.NEVER);
            TimeUnit.MILLISECONDS.sleep(1_200);
        } else {
            new ProcessBuilder("sh", "-c", "kill -STOP $PPID").start().waitFor();
        }
    }

    private static int statusOf(String how) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(
                        ProcessHandle.current().info().command().orElseThrow(),
                        "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
                        "-cp",
                        System.getProperty("java.class.path"),
                        DeadManTimerTest.class.getName(),
                        how)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            assertTrue(process.waitFor(1, TimeUnit.MINUTES));
            return process.exitValue();
        } finally {
            process.destroyForcibly();
        }
    }

    @Test
    void killsStoppedProcessUnlessDisarmed() throws IOException, InterruptedException {
        assertEquals(BY_SIGKILL, statusOf("frozen"));
        assertEquals(0, statusOf("cleared"));
    }
}
