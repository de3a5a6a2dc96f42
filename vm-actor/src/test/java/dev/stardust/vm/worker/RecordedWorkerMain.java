package dev.stardust.vm.worker;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** A worker that replays the recorded responses of an older version. Requests must match the recording exactly. */
final class RecordedWorkerMain {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Map<String, List<String>> answers = new HashMap<>();

    /** Reads lines of {@code event NAME BODY}, {@code ask OP BODY}, and {@code reply BODY} or {@code error CODE TEXT}. */
    private RecordedWorkerMain(String recording) {
        List<String> heard = new ArrayList<>();
        String question = "";
        for (String line : recording.lines().toList()) {
            if (line.startsWith("ask ")) {
                question = line.substring("ask ".length());
                continue;
            }
            heard.add(line);
            if (!line.startsWith("event ")) {
                answers.put(question, List.copyOf(heard));
                heard.clear();
            }
        }
    }

    public static void main(String[] args) throws IOException {
        RecordedWorkerMain worker;
        try (InputStream recording = RecordedWorkerMain.class.getResourceAsStream("/upgrade/worker-0.1a.txt")) {
            worker = new RecordedWorkerMain(new String(recording.readAllBytes(), StandardCharsets.UTF_8));
        }
        try (ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            listener.bind(UnixDomainSocketAddress.of(Path.of(args[0], Protocol.SOCKET_NAME)));
            while (true) {
                new NodeConnection(listener.accept(), worker.new Session()).start("node");
            }
        }
    }

    private final class Session implements NodeConnection.Handler {
        @Override
        public void onMessage(NodeConnection connection, Message message) {
            Message.Request request = (Message.Request) message;
            List<String> heard = answers.getOrDefault(
                    request.op() + " " + request.body(), List.of("error bad_request was never asked " + request));
            for (String line : heard) {
                String[] words = line.split(" ", 3);
                connection.send(
                        switch (words[0]) {
                            case "event" -> new Message.Event(words[1], json(words[2]));
                            case "reply" -> new Message.Reply(request.id(), json(words[1]), null);
                            default ->
                                new Message.Reply(
                                        request.id(),
                                        null,
                                        new WorkerException(
                                                WorkerException.Code.valueOf(words[1].toUpperCase(Locale.ROOT)),
                                                words[2]));
                        });
            }
        }

        @Override
        public void onClosed(NodeConnection connection, String why) {
            // The node disconnected; wait for the next one.
        }
    }

    private static JsonNode json(String text) {
        try {
            return JSON.readTree(text);
        } catch (IOException e) {
            throw new IllegalArgumentException(text, e);
        }
    }
}
