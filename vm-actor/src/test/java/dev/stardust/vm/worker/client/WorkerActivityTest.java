package dev.stardust.vm.worker.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class WorkerActivityTest {
    @Test
    void countsTheDataThatAProcessMovesAndNothingWhileItIdles() throws IOException {
        Process cat = new ProcessBuilder("cat").start();
        try {
            WorkerActivity activity = new WorkerActivity(cat.pid());
            echo(cat, 1);
            activity.measure();

            echo(cat, 8);
            assertEquals(0, activity.measure());
            echo(cat, 1024);
            assertTrue(activity.measure() >= 4);
        } finally {
            cat.destroyForcibly();
        }
    }

    private static void echo(Process cat, int pages) throws IOException {
        for (int i = 0; i < pages; i++) {
            cat.getOutputStream().write(new byte[4096]);
            cat.getOutputStream().flush();
            assertEquals(4096, cat.getInputStream().readNBytes(4096).length);
        }
    }
}
