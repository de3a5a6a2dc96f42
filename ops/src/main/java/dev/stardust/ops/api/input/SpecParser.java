package dev.stardust.ops.api.input;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SpecException;
import java.util.Map;
import java.util.stream.Collectors;

/** Parses the deployment file or the single VM of a request, and reports its mistakes as usage errors. */
public final class SpecParser {
    private SpecParser() {}

    /** Errors name only the VM's fields and no lines, because the user wrote no file. */
    public static DeploymentSpec parseOne(ObjectNode vm) {
        return parseOne(vm, DeployOverrides.NONE);
    }

    public static DeploymentSpec parseOne(ObjectNode vm, DeployOverrides overrides) {
        ObjectNode file = JsonNodeFactory.instance.objectNode().put("name", "run");
        file.putArray("vms").add(vm);
        try {
            DeploymentSpec spec = DeploymentSpec.parseStandalone(file.toString(), overrides);
            if (spec.vms().stream().anyMatch(each -> each.extras().usesNfs())) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "only the VMs of a deployment can mount a shared volume: use a deployment file, or 'stardust deployment run'");
            }
            return spec;
        } catch (SpecException e) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    e.errors().stream()
                            .map(error -> error.path().replaceFirst("^vms\\[0]\\.?", "") + ": " + error.message())
                            .collect(Collectors.joining("\n")));
        }
    }

    public static DeploymentSpec parse(
            String fileName, String text, Map<String, Integer> counts, DeployOverrides overrides) {
        try {
            return DeploymentSpec.parse(fileName, text, counts, overrides);
        } catch (SpecException e) {
            // A file that is being scaled was valid before, so its line numbers would mislead.
            throw new ClusterException(
                    ErrorCode.USAGE,
                    counts.isEmpty()
                            ? e.getMessage()
                            : e.errors().stream()
                                    .map(error -> error.path() + ": " + error.message())
                                    .collect(Collectors.joining("\n")));
        }
    }
}
