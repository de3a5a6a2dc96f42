package dev.stardust.vm.worker.mirror;

import dev.stardust.vm.worker.mirror.MirrorMessage.Checkpoint;
import dev.stardust.vm.worker.mirror.MirrorMessage.Clean;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Digest;
import dev.stardust.vm.worker.mirror.MirrorMessage.Failed;
import dev.stardust.vm.worker.mirror.MirrorMessage.Fetch;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Mark;
import dev.stardust.vm.worker.mirror.MirrorMessage.Opened;
import dev.stardust.vm.worker.mirror.MirrorMessage.Refusal;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Released;
import dev.stardust.vm.worker.mirror.MirrorMessage.Repair;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import dev.stardust.vm.worker.mirror.MirrorMessage.Welcome;
import dev.stardust.vm.worker.mirror.MirrorMessage.Write;
import dev.stardust.vm.worker.mirror.MirrorMessage.Zero;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;

/** Encodes messages as a type byte and their fields, in big-endian order. See {@code docs/internals/formats-mirror.md}. */
final class MirrorCodec {
    private static final int MAX_BYTES = RegionLayout.STANDARD.messageBytes();
    private static final int MAX_TEXT_BYTES = 4096;

    private MirrorCodec() {}

    static void write(MirrorMessage message, DataOutput out) throws IOException {
        if (message instanceof Write m) {
            put(out, 1, m.offset(), m.data());
        } else if (message instanceof Flush m) {
            put(out, 2, m.id(), m.generation(), m.checkpoint());
        } else if (message instanceof Synced m) {
            put(out, 3, m.id(), m.generation());
        } else if (message instanceof Released m) {
            put(out, 4, m.bytes());
        } else if (message instanceof Zero m) {
            put(out, 5, m.offset(), m.length());
        } else if (message instanceof Digest m) {
            put(out, 6, m.tag(), m.region());
        } else if (message instanceof Compare m) {
            put(out, 7, m.tag(), m.region(), m.digests());
        } else if (message instanceof Differs m) {
            put(out, 8, m.tag(), m.region(), m.pieces());
        } else if (message instanceof Fetch m) {
            put(out, 9, m.tag(), m.offset(), m.length());
        } else if (message instanceof Repair m) {
            put(out, 10, m.tag(), m.offset(), m.data());
        } else if (message instanceof Survey m) {
            put(out, 11, m.tag(), m.withWritten());
        } else if (message instanceof Regions m) {
            put(out, 12, m.tag(), m.origin(), m.dirty(), m.written());
        } else if (message instanceof Mark m) {
            put(out, 13, m.dirty());
        } else if (message instanceof Checkpoint) {
            put(out, 14);
        } else if (message instanceof Clean) {
            put(out, 15);
        } else if (message instanceof Opened m) {
            put(out, 16, m.sizeBytes(), m.origin(), m.flush());
        } else if (message instanceof Failed) {
            put(out, 17);
        } else if (message instanceof Hello m) {
            put(out, 18, m.mirror(), m.copy(), m.generation(), m.inSync(), m.creates(), m.sizeBytes(), m.origin());
        } else if (message instanceof Welcome m) {
            put(out, 19, m.blank());
        } else {
            put(out, 20, ((Refusal) message).reason());
        }
    }

    static MirrorMessage read(DataInput in) throws IOException {
        int type = in.readUnsignedByte();
        return switch (type) {
            case 1 -> new Write(in.readLong(), bytes(in, MAX_BYTES));
            case 2 -> new Flush(in.readLong(), in.readLong(), in.readBoolean());
            case 3 -> new Synced(in.readLong(), in.readLong());
            case 4 -> new Released(in.readLong());
            case 5 -> new Zero(in.readLong(), in.readLong());
            case 6 -> new Digest(in.readInt(), in.readInt());
            case 7 -> new Compare(in.readInt(), in.readInt(), bytes(in, MAX_TEXT_BYTES));
            case 8 -> new Differs(in.readInt(), in.readInt(), in.readLong());
            case 9 -> new Fetch(in.readInt(), in.readLong(), length(in, MAX_BYTES));
            case 10 -> new Repair(in.readInt(), in.readLong(), bytes(in, MAX_BYTES));
            case 11 -> new Survey(in.readInt(), in.readBoolean());
            case 12 -> new Regions(in.readInt(), text(in), bits(in), bits(in));
            case 13 -> new Mark(bits(in));
            case 14 -> new Checkpoint();
            case 15 -> new Clean();
            case 16 -> new Opened(in.readLong(), text(in), in.readLong());
            case 17 -> new Failed();
            case 18 ->
                new Hello(
                        text(in), text(in), in.readLong(), in.readBoolean(), in.readBoolean(), in.readLong(), text(in));
            case 19 -> new Welcome(in.readBoolean());
            case 20 -> new Refusal(text(in));
            default -> throw new IOException("received a mirror message of the unknown type " + type);
        };
    }

    private static void put(DataOutput out, int type, Object... fields) throws IOException {
        out.writeByte(type);
        for (Object field : fields) {
            if (field instanceof Long number) {
                out.writeLong(number);
            } else if (field instanceof Integer number) {
                out.writeInt(number);
            } else if (field instanceof Boolean flag) {
                out.writeBoolean(flag);
            } else {
                byte[] bytes = bytesOf(field);
                out.writeInt(bytes.length);
                out.write(bytes);
            }
        }
    }

    private static byte[] bytesOf(Object field) {
        if (field instanceof String text) {
            return text.getBytes(StandardCharsets.UTF_8);
        }
        return field instanceof BitSet bits ? bits.toByteArray() : (byte[]) field;
    }

    private static int length(DataInput in, int limit) throws IOException {
        int length = in.readInt();
        if (length < 0 || length > limit) {
            throw new IOException("received a mirror message with a field of " + length + " bytes");
        }
        return length;
    }

    private static byte[] bytes(DataInput in, int limit) throws IOException {
        byte[] bytes = new byte[length(in, limit)];
        in.readFully(bytes);
        return bytes;
    }

    private static String text(DataInput in) throws IOException {
        return new String(bytes(in, MAX_TEXT_BYTES), StandardCharsets.UTF_8);
    }

    private static BitSet bits(DataInput in) throws IOException {
        return BitSet.valueOf(bytes(in, MAX_BYTES));
    }
}
