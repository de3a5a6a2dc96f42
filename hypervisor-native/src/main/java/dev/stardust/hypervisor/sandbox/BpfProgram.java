package dev.stardust.hypervisor.sandbox;

import static dev.stardust.hypervisor.sandbox.SandboxNumbers.*;

import dev.stardust.hypervisor.sandbox.SandboxNumbers.SockFilter;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;

/**
 * Builds a classic BPF program, as used for seccomp filters. Such a program has one register, jumps only forward and
 * ends with a return.
 */
final class BpfProgram {
    private static final int MAX_JUMP = 255;

    private final List<Instruction> instructions;

    BpfProgram() {
        instructions = new ArrayList<>();
    }

    /** Creates a copy that can be extended independently. */
    BpfProgram(BpfProgram begin) {
        instructions = new ArrayList<>(begin.instructions);
    }

    /** One BPF instruction. {@code whenTrue} and {@code whenFalse} are the numbers of instructions to skip. */
    record Instruction(int code, int whenTrue, int whenFalse, int operand) {}

    /** Loads the 32-bit word at this offset of the input. */
    void load(int offset) {
        add(BPF_LD | BPF_ABS, 0, 0, offset);
    }

    void and(int mask) {
        add(BPF_ALU | BPF_AND, 0, 0, mask);
    }

    void jumpIfEqual(long value, int whenTrue, int whenFalse) {
        add(BPF_JMP | BPF_JEQ, whenTrue, whenFalse, value);
    }

    /** Uses an unsigned comparison. */
    void jumpIfAtLeast(long value, int whenTrue, int whenFalse) {
        add(BPF_JMP | BPF_JGE, whenTrue, whenFalse, value);
    }

    void end(long result) {
        add(BPF_RET, 0, 0, result);
    }

    private void add(long code, int whenTrue, int whenFalse, long operand) {
        if (whenTrue > MAX_JUMP || whenFalse > MAX_JUMP) {
            throw new IllegalArgumentException("a BPF jump cannot skip more than " + MAX_JUMP + " instructions");
        }
        if (instructions.size() == BPF_MAXINSNS) {
            throw new IllegalArgumentException("a BPF program cannot have more than " + BPF_MAXINSNS + " instructions");
        }
        instructions.add(new Instruction((int) code, whenTrue, whenFalse, (int) operand));
    }

    List<Instruction> instructions() {
        return List.copyOf(instructions);
    }

    /** Encodes the program as an off-heap {@code struct sock_filter[]}. */
    ByteBuffer encode() {
        ByteBuffer bytes =
                ByteBuffer.allocateDirect(instructions.size() * SockFilter.SIZE).order(ByteOrder.nativeOrder());
        int at = 0;
        for (Instruction i : instructions) {
            bytes.putShort(at + SockFilter.CODE, (short) i.code());
            bytes.put(at + SockFilter.JT, (byte) i.whenTrue());
            bytes.put(at + SockFilter.JF, (byte) i.whenFalse());
            bytes.putInt(at + SockFilter.K, i.operand());
            at += SockFilter.SIZE;
        }
        return bytes;
    }
}
