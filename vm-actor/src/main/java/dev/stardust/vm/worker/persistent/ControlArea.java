package dev.stardust.vm.worker.persistent;

import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.Region;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * The end of the persistent device, through which the guest sends requests. The guest may change any byte at any time.
 * See docs/internals/formats-memory.md.
 */
final class ControlArea {
    static final int BYTES = 2 << 20;
    static final int MAX_PAYLOAD_BYTES = 256 << 10;
    static final int REQUEST_NUMBER_AT = 4096;
    static final int RESPONSE_NUMBER_AT = 8192;
    static final int REQUEST_AT = 64 << 10;
    static final int RESPONSE_AT = 1 << 20;
    static final int LIMIT_AT = 16;

    private static final int MAGIC = 0x4d504453; // "SDPM"
    private static final int VERSION = 1;
    private static final int STATE_AT = 8;
    private static final int REASON_AT = 64;
    private static final int REASON_BYTES = 448;
    private static final int HEADER_BYTES = 8;

    private final MemoryBlock block;
    private final long offset;
    private final UnsafeBuffer area;

    /** A private copy of a request. The operation is 0 if the length was invalid. */
    record Request(byte number, int operation, ByteBuffer payload) {}

    ControlArea(MemoryBlock block) {
        this.block = block;
        offset = block.sizeBytes() - BYTES;
        area = new UnsafeBuffer(block.address() + offset, BYTES);
    }

    void publish(BootState state, long limitBytes) {
        area.putInt(0, MAGIC);
        area.putInt(Integer.BYTES, VERSION);
        area.putInt(STATE_AT, state.kind().code());
        area.putInt(LIMIT_AT, (int) (limitBytes >> 20));
        area.putBytes(REASON_AT, Arrays.copyOf(state.reason().getBytes(StandardCharsets.UTF_8), REASON_BYTES - 1));
        block.deviceDirty().setBytes(offset, REASON_AT + REASON_BYTES);
    }

    /** Returns the request that has no response yet, if any. */
    Optional<Request> pending() {
        byte number = area.getByteVolatile(REQUEST_NUMBER_AT);
        if (number == area.getByte(RESPONSE_NUMBER_AT)) {
            return Optional.empty();
        }
        int length = area.getIntVolatile(REQUEST_AT + Integer.BYTES);
        boolean valid = length >= 0 && length <= MAX_PAYLOAD_BYTES;
        byte[] payload = new byte[valid ? length : 0];
        area.getBytes(REQUEST_AT + HEADER_BYTES, payload);
        return Optional.of(new Request(
                number,
                valid ? area.getInt(REQUEST_AT) : 0,
                ByteBuffer.wrap(payload).order(ByteOrder.LITTLE_ENDIAN)));
    }

    void respond(Request request, int errno, List<Region> regions) {
        byte[] bytes = new byte[regions.isEmpty() ? 0 : MAX_PAYLOAD_BYTES];
        ByteBuffer payload = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        regions.forEach(region -> region.write(payload));
        area.putInt(RESPONSE_AT, errno);
        area.putInt(RESPONSE_AT + Integer.BYTES, payload.position());
        area.putBytes(RESPONSE_AT + HEADER_BYTES, bytes, 0, payload.position());
        area.putByteVolatile(RESPONSE_NUMBER_AT, request.number());
        block.deviceDirty().setBytes(offset + RESPONSE_AT, (long) HEADER_BYTES + payload.position());
        block.deviceDirty().setBytes(offset + RESPONSE_NUMBER_AT, 1);
    }
}
