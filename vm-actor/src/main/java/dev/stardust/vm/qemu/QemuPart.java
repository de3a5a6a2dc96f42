package dev.stardust.vm.qemu;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.util.List;

/**
 * A device of a machine of QEMU beside its disks.
 *
 * @param name what reports call it
 * @param words of QEMU's command line
 * @param drive what is in it, which QEMU has as the block node {@code name}; it belongs to the machine; null if it is no drive
 * @param socket where QEMU listens for it, in the machine's folder, or null
 * @param forwards QEMU's rules for ports of the host that lead to the guest
 * @param control takes what {@link dev.stardust.hypervisor.machine.Machine#tell} tells it
 */
public record QemuPart(
        String name, List<String> words, BlockBackend drive, String socket, List<String> forwards, Control control) {
    public QemuPart {
        words = List.copyOf(words);
        forwards = List.copyOf(forwards);
    }

    /** QEMU's monitor, as far as a device may use it. */
    @FunctionalInterface
    public interface Commands {
        /** Throws {@link MachineException} with QEMU's words if it refuses. */
        void execute(String command, ObjectNode arguments);
    }

    /** See {@link #control}. */
    @FunctionalInterface
    public interface Control {
        /** Throws {@link MachineException} that says why it cannot be so. */
        void tell(Commands monitor, long... numbers);
    }

    /** One with these words alone. */
    public static QemuPart of(String name, String... words) {
        return new QemuPart(name, List.of(words), null, null, List.of(), (monitor, numbers) -> {
            throw new MachineException("there is nothing to set");
        });
    }

    /** The same with that in it. */
    public QemuPart drive(BlockBackend other) {
        return new QemuPart(name, words, other, socket, forwards, control);
    }

    /** The same that listens there. */
    public QemuPart socket(String other) {
        return new QemuPart(name, words, drive, other, forwards, control);
    }

    /** The same with ports. */
    public QemuPart forwards(List<String> other) {
        return new QemuPart(name, words, drive, socket, other, control);
    }

    /** The same that takes numbers. */
    public QemuPart told(Control other) {
        return new QemuPart(name, words, drive, socket, forwards, other);
    }

    /** Whether the guest gives memory back to the host through this device. */
    boolean isBalloon() {
        return words.stream().anyMatch(word -> word.startsWith("virtio-balloon-"));
    }

    /** Whether another process than QEMU writes to the guest's memory for it. */
    boolean isServedOutside() {
        return words.stream().anyMatch(word -> word.startsWith("vhost-user-"));
    }
}
