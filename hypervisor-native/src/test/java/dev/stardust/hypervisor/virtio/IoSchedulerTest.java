package dev.stardust.hypervisor.virtio;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.IoThreads;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class IoSchedulerTest {
    private static final int DISKS = 10;
    private static final int BACKLOG = 2 * IoThreads.PER_DISK;

    private final List<SaturatedDisk> disks = new ArrayList<>();

    private static final class SaturatedDisk {
        final IoScheduler scheduler = new IoScheduler(queue -> {});
        final Semaphore begun = new Semaphore(0);
        final Semaphore finish = new Semaphore(0, true);
        final Semaphore finished = new Semaphore(0);

        SaturatedDisk() {
            scheduler.useThreads(true);
            for (int i = 0; i < BACKLOG; i++) {
                submit();
            }
        }

        void submit() {
            scheduler.start(new IoTask() {
                @Override
                protected void perform() {
                    begun.release();
                    finish.acquireUninterruptibly();
                    finished.release();
                }
            });
        }

        void replaceOneRequest() throws InterruptedException {
            begun.acquire();
            submit();
            finish.release();
            finished.acquire();
        }
    }

    @AfterEach
    void drain() {
        for (SaturatedDisk disk : disks) {
            disk.finish.release(2 * BACKLOG);
            disk.scheduler.drain();
        }
    }

    @Test
    void saturatedDisksShareTheThreadsWithLaterDisks() throws InterruptedException {
        while (disks.size() < DISKS) {
            disks.add(new SaturatedDisk());
            int share = Math.min(IoThreads.PER_DISK, IoThreads.MAX_EXTRA / (disks.size() + 1));
            while (disks.stream().anyMatch(disk -> disk.begun.availablePermits() < share)) {
                for (SaturatedDisk disk : disks) {
                    disk.replaceOneRequest();
                }
                Thread.sleep(1);
            }
        }
        assertTrue(
                disks.stream().mapToInt(disk -> disk.begun.availablePermits()).sum() <= DISKS + IoThreads.MAX_EXTRA);
    }
}
