package dev.stardust.vm.spec;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import com.fasterxml.jackson.annotation.JsonCreator;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.process.RunsIn;

/**
 * The vCPUs of a VM.
 *
 * @param count the number of vCPUs
 * @param template the CPU model that the guest sees
 */
@RunsIn(BOTH)
public record Cpus(int count, CpuTemplate template) {
    /** One vCPU of the host's CPU model. */
    public static final Cpus ONE = of(1);

    @JsonCreator
    public Cpus {
        template = template == null ? CpuTemplate.HOST : template;
    }

    /** Returns vCPUs of the host's CPU model. Also reads the plain number that older versions stored. */
    @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
    public static Cpus of(int count) {
        return new Cpus(count, CpuTemplate.HOST);
    }
}
