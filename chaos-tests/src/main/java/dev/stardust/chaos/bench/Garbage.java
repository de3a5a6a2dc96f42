package dev.stardust.chaos.bench;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SplittableRandom;

/**
 * A guest program that fills its heap with incompressible garbage, creates a file and sleeps. Arguments: megabytes,
 * file.
 */
final class Garbage {
    private static final int ARRAYS_PER_MB = 25;
    private static final int ARRAY_LONGS = 1_000_000 / ARRAYS_PER_MB / Long.BYTES;

    private Garbage() {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        allocate(Integer.parseInt(arguments[0]));
        Files.createFile(Path.of(arguments[1]));
        Thread.sleep(Long.MAX_VALUE);
    }

    private static void allocate(int megabytes) {
        SplittableRandom random = new SplittableRandom();
        for (long[] array : new long[megabytes * ARRAYS_PER_MB][ARRAY_LONGS]) {
            for (int i = 0; i < array.length; i++) {
                array[i] = random.nextLong();
            }
        }
    }
}
