package dev.stardust.vm.guest.agent;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributeView;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Sends the agent's SFTP, scp and forwarding services the input that OpenSSH's clients do not. */
@Timeout(60)
class SshServicesTest {
    private static final byte OPEN = 3;
    private static final byte CLOSE = 4;
    private static final byte READ = 5;
    private static final byte REALPATH = 16;
    private static final byte STAT = 17;
    private static final byte RENAME = 18;
    private static final byte EXTENDED = (byte) 200;

    private static final String OK = "status 0";
    private static final String FAILURE = "status 4";
    private static final String BAD_MESSAGE = "status 5";
    private static final String UNSUPPORTED = "status 8";
    private static final String FIRST_HANDLE = "\0\0\0\0";

    @TempDir
    Path directory;

    private Path agent;

    private record Result(int code, String out) {}

    @BeforeEach
    void copyAgent() throws IOException {
        agent = TestAgent.copy(directory);
    }

    @Test
    void everyTruncatedRequestIsRejectedWithoutEffect() throws Exception {
        Path file = directory.resolve("file");
        byte[] whole = request(OPEN, file.toString(), 2 | 8, 1 | 2 | 4 | 8, 0L, 0, 0, 0600, 1, 1);
        List<byte[]> truncated = new ArrayList<>();
        for (int length = 1; length < whole.length; length++) {
            truncated.add(Arrays.copyOf(whole, length));
        }
        assertEquals(
                List.of(BAD_MESSAGE),
                sftp(truncated.toArray(byte[][]::new)).stream().distinct().toList());
        assertFalse(Files.exists(file));
        assertEquals(List.of(FIRST_HANDLE), sftp(whole));
        assertTrue(Files.exists(file));
    }

    @Test
    void invalidRequestsDoNotEndTheSession() throws Exception {
        String file = Files.writeString(directory.resolve("file"), "content").toString();
        assertEquals(
                List.of(UNSUPPORTED, UNSUPPORTED, BAD_MESSAGE, BAD_MESSAGE, FAILURE, FIRST_HANDLE, "tent", OK, FAILURE),
                sftp(
                        request((byte) 99),
                        request(EXTENDED, "unknown@example.com"),
                        request(REALPATH, "a\0b"),
                        request(REALPATH, -1),
                        request(CLOSE, "\377\377\377\377"),
                        request(OPEN, file, 1, 0),
                        request(READ, FIRST_HANDLE, 3L, -1),
                        request(CLOSE, FIRST_HANDLE),
                        request(READ, FIRST_HANDLE, 0L, 1)));
        assertEquals(new Result(1, ""), run("\177\0\0\0\1", "sftp"));
    }

    @Test
    void onlyThePosixRenameReplacesAFile() throws Exception {
        String from = Files.writeString(directory.resolve("from"), "new").toString();
        Path to = Files.writeString(directory.resolve("to"), "old");
        assertEquals(
                List.of(FAILURE, OK),
                sftp(
                        request(RENAME, from, to.toString()),
                        request(EXTENDED, "posix-rename@openssh.com", from, to.toString())));
        assertEquals("new", Files.readString(to));
    }

    @ParameterizedTest
    @ValueSource(strings = {"C0644 1 ../x", "D0755 0 ..", "C0644 1 ", "C0644 -1 x", "C0944 1 x", "C0644 1x", "X", ""})
    void scpRejectsMalformedRecordsAndNamesOutsideItsTarget(String record) throws Exception {
        Path target = Files.createDirectory(directory.resolve("target"));
        Result result = run(record + "\nx\0", "shell", "scp -r -t " + target);
        assertTrue(result.code() == 1 && result.out().startsWith("\0\2scp: "), result::toString);
        assertFalse(Files.exists(directory.resolve("x")) || Files.exists(target.resolve("x")));
    }

    @Test
    void aForwardedConnectionAcceptsInputAfterTheServerHasClosedItsDirection() throws Exception {
        Path path = directory.resolve("socket");
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            server.bind(UnixDomainSocketAddress.of(path));
            Process relay = command("connect", path.toString()).start();
            try (SocketChannel peer = server.accept()) {
                peer.write(ISO_8859_1.encode("hi"));
                peer.shutdownOutput();
                String expected = "\0" + "\2\0\0\0hi" + "\0\0\0\0";
                assertEquals(expected, new String(relay.getInputStream().readNBytes(expected.length()), ISO_8859_1));
                relay.getOutputStream().write('x');
                relay.getOutputStream().close();
                assertEquals("x", new String(Channels.newInputStream(peer).readAllBytes(), ISO_8859_1));
                assertEquals(0, relay.waitFor());
            } finally {
                relay.destroyForcibly();
            }
        }
    }

    private static byte[] request(byte type, Object... fields) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        DataOutputStream out = new DataOutputStream(bytes);
        out.writeByte(type);
        out.writeInt(0); // The request's id.
        for (Object field : fields) {
            if (field instanceof String text) {
                out.writeInt(text.length());
                out.writeBytes(text);
            } else if (field instanceof Long number) {
                out.writeLong(number);
            } else {
                out.writeInt((Integer) field);
            }
        }
        return bytes.toByteArray();
    }

    /** Returns the status, the handle or the data of each response. */
    private List<String> sftp(byte[]... requests) throws Exception {
        ByteArrayOutputStream input = new ByteArrayOutputStream();
        for (byte[] request : requests) {
            new DataOutputStream(input).writeInt(request.length);
            input.writeBytes(request);
        }
        Result result = run(input.toString(ISO_8859_1), "sftp");
        assertEquals(0, result.code());
        List<String> responses = new ArrayList<>();
        for (ByteBuffer out = ISO_8859_1.encode(result.out()); out.hasRemaining(); ) {
            int start = out.position();
            int end = start + 4 + out.getInt();
            boolean status = out.get() == 101;
            responses.add(
                    status ? "status " + out.getInt(start + 9) : result.out().substring(start + 13, end));
            out.position(end);
        }
        assertEquals(requests.length, responses.size());
        return responses;
    }

    private Result run(String input, String service, String... arguments) throws Exception {
        Path file = Files.writeString(directory.resolve("input"), input, ISO_8859_1);
        Process process =
                command(service, arguments).redirectInput(file.toFile()).start();
        String out = new String(process.getInputStream().readAllBytes(), ISO_8859_1);
        return new Result(process.waitFor(), out);
    }

    private ProcessBuilder command(String service, String... arguments) throws IOException {
        String user = Files.getAttribute(agent, "unix:uid") + ":" + Files.getAttribute(agent, "unix:gid");
        List<String> command = new ArrayList<>(List.of(agent.toString(), "--ssh", service, user));
        command.addAll(List.of(arguments));
        return new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD);
    }

    @Test
    void sftpClampsTimesThatItCannotExpress() throws Exception {
        Path file = Files.createFile(directory.resolve("file"));
        Files.getFileAttributeView(file, BasicFileAttributeView.class)
                .setTimes(FileTime.fromMillis(-315_619_200_000L), FileTime.fromMillis(5_000_000_000_000L), null);
        byte[] stat = request(STAT, file.toString());
        byte[] packet = ByteBuffer.allocate(4 + stat.length)
                .putInt(stat.length)
                .put(stat)
                .array();
        String response = run("\0\0\0\5\1\0\0\0\3" + new String(packet, ISO_8859_1), "sftp")
                .out();
        assertTrue(response.endsWith("\377\377\377\377" + "\0\0\0\0"), response);
    }
}
