package dev.stardust.cluster.stream;

import java.io.IOException;
import java.nio.file.Path;
import org.agrona.concurrent.UnsafeBuffer;

/** A child process for stream tests. It sends numbered frames on the session given in its arguments. */
final class StreamChild {
    static final int FRAME_BYTES = 4096;

    private StreamChild() {}

    /**
     * Arguments: driver directory, own endpoint, frame count, then the session's fields. Sends the frames, and finishes
     * the stream when standard input is closed.
     */
    public static void main(String[] args) throws IOException {
        StreamSession session = new StreamSession(
                args[3],
                Integer.parseInt(args[4]),
                Integer.parseInt(args[5]),
                Long.parseLong(args[6]),
                Integer.parseInt(args[7]),
                null,
                null);
        int frames = Integer.parseInt(args[2]);
        try (StreamTransport transport = StreamTransport.connect(Path.of(args[0]), args[1]);
                StreamSender sender = transport.openSender(session)) {
            UnsafeBuffer payload = new UnsafeBuffer(new byte[FRAME_BYTES]);
            for (int i = 0; i < frames; i++) {
                payload.putInt(0, i);
                sender.send(payload, 0, FRAME_BYTES, 30_000);
            }
            System.in.readAllBytes();
            System.out.println(sender.finish(30_000));
        }
    }
}
