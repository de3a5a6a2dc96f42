package dev.stardust.vm.actor;

import dev.stardust.hypervisor.libc.HostFacts;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Names the machine's present boot. */
public final class BootId {

    private BootId() {}

    /** The same for all processes until the machine is started anew. */
    public static String current() {
        try {
            return HostFacts.HERE.bootId();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the boot's id: is /proc mounted?", e);
        }
    }
}
