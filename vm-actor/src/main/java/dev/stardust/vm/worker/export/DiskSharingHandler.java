package dev.stardust.vm.worker.export;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import dev.stardust.hypervisor.virtio.blk.SharingRequests;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.worker.protocol.DiskSharingOp.Payload;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Executes {@link DiskSharingOp} on the disks of a VM. */
final class DiskSharingHandler {
    private static final byte NO_SUCH_DISK = 1;

    private DiskSharingHandler() {}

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
