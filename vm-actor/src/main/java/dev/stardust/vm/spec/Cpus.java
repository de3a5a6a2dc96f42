package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.platform.RunsIn;
import java.util.Optional;

/**
 * The vCPUs of a VM.
 *
 * @param count the number of vCPUs
 * @param template the CPU model that the guest sees
 * @param features the text of the {@link CpuFeatureSet} that a host gave the guest when it booted. It travels with the
 *     guest's memory, and the next boot replaces it. Null before the boot, and for guests of older versions
 */
@RunsIn(BOTH)
public record Cpus(int count, CpuTemplate template, @JsonInclude(JsonInclude.Include.NON_NULL) String features) {
    /** One vCPU of the host's CPU model. */
    public static final Cpus ONE = of(1);

    @JsonCreator
    public Cpus {
        template = template == null ? CpuTemplate.HOST : template;
        if (features != null) {
            CpuFeatureSet.parse(features); // Bundles carry it.
        }
    }

    /** Creates the vCPUs of a VM that has not booted. */
    public Cpus(int count, CpuTemplate template) {
        this(count, template, null);
    }

    /** Returns the parsed {@link #features}. */
    public Optional<CpuFeatureSet> featureSet() {
        return Optional.ofNullable(features).map(CpuFeatureSet::parse);
    }

    /** Returns the part that a user chooses. */
    public Cpus asWanted() {
        return new Cpus(count, template);
    }

    /** Returns vCPUs of the host's CPU model. Also reads the plain number that older versions stored. */
    @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
    public static Cpus of(int count) {
        return new Cpus(count, CpuTemplate.HOST);
    }
}
