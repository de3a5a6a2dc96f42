package dev.stardust.scheduler.rollout;

import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.SchedulerCommand;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.VmEntry;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.pekko.actor.typed.ActorRef;

/** Splits a {@link Deploy} that does not fit in one message, and joins its parts on the leader. */
public final class DeployParts {
    /** The content of one message. A Pekko frame has 256 KiB, and a larger message is dropped without a response. */
    static final int MAX_MESSAGE_BYTES = 240_000;

    private static final long UPLOAD_TIMEOUT_NS = TimeUnit.MINUTES.toNanos(5);

    private static final class Upload {
        private final long startedNs = System.nanoTime();
        private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        private int parts;
    }

    private final Map<String, Upload> uploads = new HashMap<>();

    /** Returns the messages of a deploy. Each must have its response before the next is sent. */
    public static List<Function<ActorRef<SchedulerResponse>, SchedulerCommand>> split(
            String deployment, List<VmEntry> vms, DeployOptions options) {
        byte[] packedVms = CompressedVmList.of(vms);
        if (packedVms.length + Json.write(options).getBytes(StandardCharsets.UTF_8).length <= MAX_MESSAGE_BYTES) {
            return List.of(replyTo -> new Deploy(deployment, packedVms, options, replyTo));
        }
        byte[] packedOptions = CompressedVmList.of(List.of(options));
        byte[] all = ByteBuffer.allocate(Integer.BYTES + packedVms.length + packedOptions.length)
                .putInt(packedVms.length)
                .put(packedVms)
                .put(packedOptions)
                .array();
        int count = all.length / MAX_MESSAGE_BYTES + 1;
        int size = all.length / count + 1;
        String upload = UUID.randomUUID().toString();
        return IntStream.range(0, count)
                .<Function<ActorRef<SchedulerResponse>, SchedulerCommand>>mapToObj(i -> replyTo -> new Deploy(
                        deployment,
                        Arrays.copyOfRange(all, i * size, Math.min(all.length, (i + 1) * size)),
                        DeployOptions.CAREFUL,
                        null,
                        replyTo,
                        new Deploy.Part(upload, i, count)))
                .toList();
    }

    /** Stores a part. Returns false if an earlier part is missing, so that the sender must start again. */
    public boolean add(Deploy message) {
        Deploy.Part part = message.part();
        if (part.index() == 0) {
            uploads.put(part.upload(), new Upload());
        }
        Upload upload = uploads.get(part.upload());
        if (upload == null || upload.parts != part.index()) {
            return false;
        }
        upload.bytes.writeBytes(message.packedVms());
        upload.parts++;
        return true;
    }

    /** Returns the whole request if the part that was just added is the last. */
    public Optional<Deploy> completedBy(Deploy message) {
        Deploy.Part part = message.part();
        if (part.index() < part.count() - 1) {
            return Optional.empty();
        }
        ByteBuffer all = ByteBuffer.wrap(uploads.remove(part.upload()).bytes.toByteArray());
        byte[] packedVms = new byte[all.getInt()];
        byte[] packedOptions = new byte[all.remaining() - packedVms.length];
        all.get(packedVms).get(packedOptions);
        return Optional.of(new Deploy(
                message.deployment(), packedVms, CompressedVmList.options(packedOptions), message.replyTo()));
    }

    /** Forgets the parts whose sender has given up. */
    public void dropAbandoned() {
        uploads.values().removeIf(upload -> System.nanoTime() - upload.startedNs > UPLOAD_TIMEOUT_NS);
    }
}
