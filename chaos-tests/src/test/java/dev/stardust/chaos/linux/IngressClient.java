package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Visits the ingress of {@link NetworkHosts} from the outside, and verifies its certificates. */
final class IngressClient implements AutoCloseable {
    /** Responds with $NAME, the target, the body's size and some headers, and logs each POST. A WebSocket answers pong. */
    static final String SERVER =
            """
            while read -r method target version; do
              length=0 key= seen=
              while read -r line && line=${line%?} && [ -n "$line" ]; do
                case $line in
                  content-length:*) length=${line#*: } ;;
                  ?ec-?ebsocket-?ey:*) key=${line#*: } ;;
                  x?forwarded?for:* | x?real?ip:* | cookie:* | stardust-key:*) seen="$seen $line" ;;
                esac
              done
              if [ -n "$key" ]; then
                accept=$(printf %s258EAFA5-E914-47DA-95CA-C5AB0DC85B11 $key | busybox sha1sum | cut -c 1-40 |
                  busybox xxd -r -p | busybox base64)
                printf 'HTTP/1.1 101 OK\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\n'
                printf 'Sec-WebSocket-Accept: %s\\r\\n\\r\\n' $accept
                while [ $(busybox dd bs=1 count=7 2>/dev/null | wc -c) = 7 ]; do printf '\\201\\004pong'; done
                exit
              fi
              [ $length = 0 ] || length=$(busybox dd bs=65536 count=$length iflag=fullblock,count_bytes 2>/dev/null | wc -c)
              [ $method = GET ] || echo $target >>/tmp/posts
              body="$NAME $target $length$seen"
              printf 'HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s' ${#body} "$body"
            done
            """;

    private final NetworkHosts hosts;
    private final Path authorities;
    private final List<Process> processes = new ArrayList<>();

    /** @param trusted the certificates of CAs, as PEM */
    IngressClient(NetworkHosts hosts, String trusted) throws IOException {
        this.hosts = hosts;
        authorities = Files.writeString(newFile(), trusted);
    }

    private Path newFile() throws IOException {
        return Files.createTempFile(hosts.user().nodes().directory(), "client-", "");
    }

    private List<String> curl(String host, String url, String... options) {
        String address = hosts.member(host).address();
        return Stream.concat(
                        Stream.of(("curl -sS --noproxy * --cacert " + authorities + " --connect-to ::" + address + ": "
                                        + url)
                                .split(" ")),
                        Stream.of(options))
                .toList();
    }

    /** Sends a request through a host, and returns the response's body or curl's error. */
    String get(String host, String url, String... options) {
        List<String> command = new ArrayList<>(List.of("sh", "-c", "\"$@\" || true", "sh"));
        command.addAll(curl(host, url, options));
        return External.run(120, hosts.outside().wrap(command)).strip();
    }

    void await(String host, String url, String start, String... options) {
        eventually(() -> {
            String response = get(host, url, options);
            assertTrue(response.startsWith(start), response);
        });
    }

    /** Returns the serial number of the certificate that a host serves. */
    String serial(String host, String url) {
        return get(host, url, "-o", "/dev/null", "-w", "%{certs}")
                .lines()
                .filter(line -> line.startsWith("Serial Number:"))
                .findFirst()
                .orElseThrow();
    }

    /** A program that keeps its connection, and prints a word for each response. */
    record Session(Process process, Path output, String word, byte[] request) {
        /** Checks that no request has failed, and that a further one succeeds. */
        void assertUnharmedBy(String event) throws IOException {
            int before = responses();
            if (process.isAlive()) {
                process.getOutputStream().write(request);
                process.getOutputStream().flush();
            }
            eventually("a response after " + event, () -> responses() > before || !process.isAlive());
            String text = text();
            assertTrue(
                    process.isAlive(),
                    event + " broke a connection: " + text.substring(Math.max(0, text.length() - 300)));
        }

        private String text() throws IOException {
            return Files.readString(output, StandardCharsets.ISO_8859_1);
        }

        private int responses() throws IOException {
            return text().split(word, -1).length;
        }
    }

    /** Sends POSTs, which no client repeats, so often that the proxy's connection to the guest never idles. */
    Session load(String host, String url) throws IOException {
        List<String> command = curl(
                host,
                url + "?[1-100000]",
                "--rate",
                "20/s",
                "-d",
                "",
                "--fail",
                "--fail-early",
                "-w",
                "%{stderr}done\n");
        return start(command, "done", new byte[0]);
    }

    /** Opens a WebSocket over HTTP/1.1. */
    Session webSocket(String host, String name) throws IOException {
        byte[] maskedText = {(byte) 0x81, (byte) 0x81, 0, 0, 0, 0, 'x'};
        String connect =
                "openssl s_client -quiet -connect " + hosts.member(host).address() + ":443 -servername " + name;
        Session session = start(List.of(connect.split(" ")), "pong", maskedText);
        String upgrade = "GET / HTTP/1.1\r\nHost: " + name + "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
        session.process().getOutputStream().write(upgrade.getBytes(StandardCharsets.US_ASCII));
        session.process().getOutputStream().flush();
        eventually(() -> assertEquals("101", session.text().replaceFirst("(?s).*HTTP/1.1 (...).*", "$1")));
        return session;
    }

    private Session start(List<String> command, String word, byte[] request) throws IOException {
        Path output = newFile();
        Process process = new ProcessBuilder(hosts.outside().wrap(command))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.appendTo(output.toFile()))
                .start();
        processes.add(process);
        return new Session(process, output, word, request);
    }

    @Override
    public void close() {
        processes.forEach(External::kill);
    }
}
