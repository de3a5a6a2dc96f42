package dev.stardust.vm.host.hook;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.platform.SerialLog;
import java.io.BufferedReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class JournalForwarderTest {
    private static final int LIMIT = 2_000;

    /** Prints each datagram as one line. Java cannot receive them. */
    private static final String JOURNAL =
            """
            use Socket; $| = 1;
            socket(J, AF_UNIX, SOCK_DGRAM, 0) && bind(J, pack_sockaddr_un($ARGV[0])) or die;
            print "ready\\n";
            while (defined recv(J, $_, 99999, 0)) { tr/\\n/|/; print "$_\\n" }
            """;

    @Test
    @Timeout(60)
    void sendsEachLineOnceThroughRotationsAndARestartOfTheNode(@TempDir Path directory) throws Exception {
        Path socket = directory.resolve("journal");
        Path path = directory.resolve("serial.log");
        Process journal = new ProcessBuilder("perl", "-e", JOURNAL, socket.toString()).start();
        SerialLog.setLimit(path, LIMIT);
        try (BufferedReader entries = journal.inputReader(StandardCharsets.UTF_8);
                SerialLog log = new SerialLog(path)) {
            assertEquals("ready", entries.readLine());
            JournalForwarder forwarder = new JournalForwarder(socket, path, LIMIT, "shop-web", "shop", null);
            for (int i = 0; i < 600; i++) {
                for (String piece : List.of("line ", i + "\r\n")) {
                    log.output(new UnsafeBuffer(piece.getBytes(StandardCharsets.UTF_8)), 0, piece.length());
                    log.flush();
                    forwarder.sendNew();
                }
                assertEquals(
                        "SYSLOG_IDENTIFIER=shop-web|STARDUST_VM=shop-web|STARDUST_DEPLOYMENT=shop|PRIORITY=6|MESSAGE=line "
                                + i + "|",
                        entries.readLine());
                if (i == 300) {
                    forwarder.close();
                    forwarder = new JournalForwarder(socket, path, LIMIT, "shop-web", "shop", null);
                }
            }
            forwarder.close();
            assertTrue(Files.size(path) <= LIMIT);
        } finally {
            journal.destroyForcibly().waitFor();
        }
    }
}
