package dev.stardust.hypervisor.console;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.hypervisor.platform.SerialLog;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the behaviour that the console servers of all operating systems share. */
@Timeout(60)
class ConsoleContractTest {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void deliversAllInputAndStalledClientBlocksNobody(boolean linux, @TempDir Path directory) throws Exception {
        Path path = directory.resolve("s");
        byte[] keys = new byte[3 * InputQueue.CAPACITY];
        new Random(1).nextBytes(keys);
        try (ConsoleLoop loop = new ConsoleLoop("test");
                SerialLog log = new SerialLog(directory.resolve("log"));
                ConsoleBackend console = linux ? new ConsoleServer(path, log, loop) : new ThreadedConsole(path, log);
                SocketChannel client = SocketChannel.open(UnixDomainSocketAddress.of(path))) {
            client.write(ByteBuffer.wrap(keys));
            client.shutdownOutput();
            UnsafeBuffer came = new UnsafeBuffer(new byte[keys.length]);
            for (int done = 0; done < keys.length; Thread.sleep(1)) {
                done += console.input(came, done, keys.length - done);
            }
            assertArrayEquals(keys, came.byteArray());
            console.output(came, 0, keys.length);
            assertArrayEquals(keys, Channels.newInputStream(client).readNBytes(keys.length));
            for (int i = 0; i < 100; i++) {
                console.output(came, 0, keys.length);
            }
        }
        assertFalse(Files.exists(path));
    }
}
