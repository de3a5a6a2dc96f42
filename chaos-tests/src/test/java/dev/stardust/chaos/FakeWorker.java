package dev.stardust.chaos;

import java.io.IOException;
import java.nio.file.Path;

/**
 * A process that looks in {@code /proc} like a worker with the vCPU of a VM: its command line has the worker's main
 * class and a folder of the host, and a thread of it has the vCPU's name.
 */
final class FakeWorker {
    private FakeWorker() {}

    /** Sleeps in a thread that is named by the first argument. The other arguments only appear in the command line. */
    public static void main(String[] args) throws InterruptedException {
        Thread vcpu = new Thread(FakeWorker::sleep, args[0]);
        vcpu.start();
        System.out.println("up");
        vcpu.join();
    }

    private static void sleep() {
        try {
            Thread.sleep(300_000);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Starts a fake worker and waits until its vCPU thread exists. */
    static Process start(String vm, Path data) throws IOException {
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        System.getProperty("java.class.path"),
                        FakeWorker.class.getName(),
                        "vcpu0-" + vm,
                        "dev.stardust.ops.node.WorkerMain",
                        data.resolve("workers/look-alike").toString())
                .redirectErrorStream(true)
                .start();
        if (process.inputReader().readLine() == null) {
            throw new IllegalStateException("the look-alike did not start");
        }
        return process;
    }
}
