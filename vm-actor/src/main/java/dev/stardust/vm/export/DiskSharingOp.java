package dev.stardust.vm.export;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import dev.stardust.hypervisor.virtio.blk.SharingRequests;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The worker operation that executes a disk sharing request of a Linux guest. The request is a disk's serial number,
 * padded with zeros, and the bytes that a driver would send. The response is the status and the data.
 *
 * <p>Internal: not part of the supported API.
 */
public final class DiskSharingOp {
    static final String NAME = "disk.sharing";

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final byte NO_SUCH_DISK = 1;

    @SuppressWarnings("ArrayRecordComponent")
    record Payload(byte[] bytes) {}

    private DiskSharingOp() {}

    /** Sends a guest's request from the node to the guest's worker. */
    public static CompletionStage<byte[]> send(RemoteMachine machine, byte[] request) {
        return machine.request(NAME, new Payload(request), TIMEOUT)
                .thenApply(response ->
                        WorkerCodec.fromTree(response, Payload.class).bytes());
    }

    static CompletionStage<JsonNode> handle(JsonNode args, HostedMachine vm) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return WorkerCodec.toTree(new Payload(
                        execute(WorkerCodec.fromTree(args, Payload.class).bytes(), vm)));
            } catch (IOException e) {
                throw WorkerException.of("cannot serve a disk request of VM " + vm.name(), e);
            }
        });
    }

    private static byte[] execute(byte[] request, HostedMachine vm) throws IOException {
        int serialBytes = Math.min(request.length, BlockSettings.SERIAL_SIZE);
        String serial = new String(request, 0, serialBytes, StandardCharsets.US_ASCII).trim();
        BlockBackend disk = vm.attachedDisk(serial).orElse(null);
        if (disk == null) {
            return new byte[] {NO_SUCH_DISK};
        }
        LayerMapper window =
                new LayerMapper(serial.equals(Shape.disk(0)) ? vm.spec().window() : null);
        ByteBuffer response =
                ByteBuffer.allocate(1 + SharingRequests.MAX_RESPONSE_BYTES).position(1);
        int status = new SharingRequests(disk, window)
                .execute(ByteBuffer.wrap(request).position(serialBytes), response);
        return Arrays.copyOf(response.put(0, (byte) status).array(), response.position());
    }
}
