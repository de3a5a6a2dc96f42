package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.spec.driver.Accelerator;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Locale;
import java.util.zip.CRC32C;

/**
 * Wraps and validates the saved state of a QEMU machine: QEMU's migration stream without RAM, behind a header that
 * describes the machine (docs/internals/formats-vmm.md).
 *
 * @param memoryMib the machine's RAM
 * @param vcpus its number of vCPUs
 * @param accelerator its accelerator
 */
record QemuState(int memoryMib, int vcpus, Accelerator accelerator) {
    private static final int MAGIC = 0x53514453; // "SDQS"
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 28;

    /** Prepends the header to a stream. */
    MachineState seal(byte[] stream) {
        ByteBuffer bytes = ByteBuffer.allocate(HEADER_BYTES + stream.length).order(ByteOrder.LITTLE_ENDIAN);
        bytes.putInt(MAGIC)
                .putInt(VERSION)
                .putInt(memoryMib)
                .putInt(vcpus)
                .putInt(accelerator.code())
                .putInt(stream.length)
                .putInt(checksum(stream))
                .put(stream);
        return new MachineState(bytes.array());
    }

    /**
     * Extracts the stream. Rejects a state that is not from QEMU, is damaged or is for another machine configuration.
     */
    byte[] open(MachineState state) {
        ByteBuffer bytes = ByteBuffer.wrap(state.bytes()).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.remaining() < HEADER_BYTES || bytes.getInt() != MAGIC) {
            throw new MachineException(
                    "the saved machine state was not created by QEMU: start the VM on the hypervisor that saved it");
        }
        int version = bytes.getInt();
        if (version != VERSION) {
            throw new MachineException("the saved machine state has version " + version
                    + ", but this Stardust supports version " + VERSION + ": use the Stardust version that saved it");
        }
        int savedMib = bytes.getInt();
        int savedVcpus = bytes.getInt();
        int savedCode = bytes.getInt();
        int length = bytes.getInt();
        int checksum = bytes.getInt();
        if (length != bytes.remaining()) {
            throw new MachineException("the saved machine state is truncated or too long");
        }
        byte[] stream = new byte[length];
        bytes.get(stream);
        if (checksum != checksum(stream)) {
            throw new MachineException("the saved machine state is damaged: wrong checksum");
        }
        if (savedMib != memoryMib || savedVcpus != vcpus) {
            throw new MachineException("the saved machine state is for " + savedMib + " MiB and " + savedVcpus
                    + " vCPUs, but this VM has " + memoryMib + " MiB and " + vcpus + " vCPUs");
        }
        requireAccelerator(savedCode);
        return stream;
    }

    /** Accelerators present different CPUs and save incompatible state. */
    private void requireAccelerator(int savedCode) {
        if (savedCode != accelerator.code()) {
            String saved = Arrays.stream(Accelerator.values())
                    .filter(known -> known.code() == savedCode)
                    .findFirst()
                    .map(QemuState::named)
                    .orElse("accelerator-" + savedCode);
            throw new MachineException(
                    "the saved machine state was created on qemu/" + saved + ", but this host uses qemu/"
                            + named(accelerator) + ": start the VM on a host that has qemu/" + saved);
        }
    }

    private static String named(Accelerator accelerator) {
        return accelerator.name().toLowerCase(Locale.ROOT);
    }

    private static int checksum(byte[] stream) {
        CRC32C crc = new CRC32C();
        crc.update(stream);
        return (int) crc.getValue();
    }
}
