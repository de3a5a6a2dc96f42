package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.kv.Op;
import java.util.Optional;

/**
 * The value of {@code deployments/NAME}.
 *
 * @param vms the number of VMs in the deployment's file
 * @param maxUnavailable the limit of its rolling update, or null
 */
public record DeploymentEntry(Integer vms, @JsonInclude(JsonInclude.Include.NON_NULL) Integer maxUnavailable) {
    public static Optional<DeploymentEntry> of(ClusterState state, String deployment) {
        return state.find(Kind.DEPLOYMENTS, deployment).map(json -> Json.read(json, DeploymentEntry.class));
    }

    public Op put(String deployment) {
        return Kind.DEPLOYMENTS.put(deployment, Json.write(this));
    }
}
