package dev.stardust.chunk.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Random;
import jnr.constants.platform.OpenFlags;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Behaviour that the Linux and the Java file implementations share. */
class FileAccessTest {
    private static final int BYTES = 700_000;

    @TempDir
    Path directory;

    private FileAccess open(boolean linux, int flags) throws IOException {
        return linux ? new LinuxFile(directory.resolve("file"), flags) : new JavaFile(directory.resolve("file"), flags);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void behavesLikeAnArrayEvenOnAnInterruptedThread(boolean linux) throws IOException {
        Random random = new Random(18);
        NativeBuffer buffer = new NativeBuffer(BYTES);
        byte[] model = new byte[BYTES];
        try (FileAccess file = open(linux, NativeFile.createFlags())) {
            for (int step = 0; step < 60; step++) {
                int at = random.nextInt(BYTES);
                byte[] bytes = new byte[step % 3 == 2 ? BYTES - at : random.nextInt(BYTES - at)];
                Thread.currentThread().interrupt();
                switch (step % 3) {
                    case 0 -> {
                        random.nextBytes(bytes);
                        buffer.buffer().put(0, bytes);
                        file.write(at, buffer.address(), bytes.length);
                    }
                    case 1 -> file.punchHole(at, bytes.length);
                    default -> file.truncate(at);
                }
                file.truncate(BYTES);
                for (long done = 0; done < BYTES; ) {
                    done += file.readSome(done, buffer.address() + done, BYTES - done);
                }
                assertTrue(Thread.interrupted());
                System.arraycopy(bytes, 0, model, at, bytes.length);
                assertEquals(ByteBuffer.wrap(model), buffer.buffer(), "step " + step);
                assertTrue(NativeBuffer.isZero(buffer.address() + at, (int) file.nextData(at) - at));
            }
            file.sync();
            assertEquals(0, file.readSome(BYTES, buffer.address(), 1));
            assertArrayEquals(model, Files.readAllBytes(directory.resolve("file")));
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void createIsExclusiveAndLocksAllowManyReadersOrOneWriter(boolean linux) throws IOException {
        int reading = OpenFlags.O_RDONLY.intValue();
        assertThrows(NoSuchFileException.class, () -> open(linux, reading));
        try (FileAccess writer = open(linux, NativeFile.createFlags())) {
            assertThrows(FileAlreadyExistsException.class, () -> open(linux, NativeFile.createFlags()));
            try (FileAccess one = open(linux, reading);
                    FileAccess two = open(linux, reading)) {
                assertTrue(one.tryLockShared() && two.tryLockShared());
                assertFalse(writer.tryLock());
            }
            assertTrue(writer.tryLock());
            try (FileAccess late = open(linux, reading)) {
                assertFalse(late.tryLockShared());
            }
        }
    }
}
