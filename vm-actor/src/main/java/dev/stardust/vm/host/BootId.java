package dev.stardust.vm.host;

import dev.stardust.hypervisor.libc.HostFacts;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Reads the host's boot id, which changes with every reboot. */
public final class BootId {

    private BootId() {}

    /** Returns the boot id. All processes see the same value until the host reboots. */
    public static String current() {
        try {
            return HostFacts.HERE.bootId();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the host's boot id. Check that /proc is mounted", e);
        }
    }
}
