package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Subrequests;
import dev.stardust.ops.compose.Preparation;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.util.Map;
import java.util.stream.Stream;

/** Sends the requests of a {@link Preparation} from inside a node, with the rights of the job's caller. Blocks. */
record CallerCluster(Subrequests requests, Job job) implements Preparation.Cluster {
    @Override
    public Volumes.Volume[] volumes() {
        return send(Volumes.LIST, null, Map.of());
    }

    @Override
    public Images.Sought seek(String name, boolean remote) {
        return send(Images.SEEK, null, Map.of("name", name, "remote", Boolean.toString(remote)));
    }

    @Override
    public boolean isClone(String deployment) {
        return Stream.of(send(Deployments.LIST, null, Map.of()))
                .anyMatch(one -> one.name().equals(deployment) && (one.cloneOf() != null || one.copyOf() != null));
    }

    @Override
    public Deployments.Details deployment(String name) {
        return send(Deployments.GET, null, Map.of("deployment", name));
    }

    @Override
    public String withPrefix(String name) {
        return NamedToken.withPrefix(job.caller().prefix(), name);
    }

    @Override
    public void pull(Images.Sought image, String name, boolean plainHttp) {
        send(Images.PULL, new Images.Pull(image.reference(), name, plainHttp, null, null), Map.of());
    }

    @Override
    public Secrets.Stored stage(StoredValue value, boolean store) throws IOException {
        report("storing the project's files");
        return send(
                Secrets.STAGE,
                new Secrets.Value(value.read(), null, value.directory()),
                Map.of("secret", value.name(), "store", Boolean.toString(store)));
    }

    @Override
    public void report(String step) {
        job.progress(0, 0);
        job.partial(new Dashboard.Prepared(null, null, step));
    }

    private <Q, A> A send(Operation<Q, A> operation, Q body, Map<String, String> parameters) {
        return requests.send(operation, body, parameters).toCompletableFuture().join();
    }
}
