package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.HostKvm;
import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LinuxCase;
import java.io.IOException;

/** Checks that the KVM probe reports Linux support on the machine where the other lab test cases run. */
final class HostKvmCase implements LinuxCase {
    @Override
    public String name() {
        return "host-kvm";
    }

    @Override
    public void run(LabContext lab) throws IOException {
        LabContext.check(HostKvm.runsLinux(), "the KVM probe wrongly reports that this host cannot run Linux guests");
    }
}
