package dev.stardust.ops.cli.vm;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.DeployedCopies;
import dev.stardust.ops.cli.support.DeployedCopies.State;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.compose.FileCopy;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Vms;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Reports the files of a Compose project that have changed since the deploy that copied them. A start uses the stored copies,
 * because it must also work on a host that lacks the project.
 */
public final class OutdatedCopies {
    private final ApiClient client;
    private final Map<String, List<FileCopy>> byDeployment = new HashMap<>();

    /** Replicas have the same copies. The key is a secret with its version, and the mount point. */
    private final Map<List<String>, State> states = new HashMap<>();

    public OutdatedCopies(ApiClient client) {
        this.client = client;
    }

    /** Prints a warning for each copy of the VM that is outdated, or that this user has not deployed from this machine. */
    public void report(String vm) {
        JsonNode details = client.tree(Vms.GET, null, "", vm);
        if (details.hasNonNull("deployment")) {
            details.path("files")
                    .properties()
                    .forEach(file -> report(
                            vm,
                            details.get("deployment").asText(),
                            file.getKey(),
                            file.getValue().asText()));
        }
    }

    private void report(String vm, String deployment, String path, String reference) {
        String secret = reference.split("@", 2)[0];
        Optional<FileCopy> copy = byDeployment.computeIfAbsent(deployment, this::copiesOf).stream()
                .filter(each -> each.isIn(secret) && each.path().equals(path))
                .findFirst();
        if (copy.isEmpty() && !FileCopy.isOfBind(secret)) {
            return;
        }
        State state = states.computeIfAbsent(List.of(reference, path), key -> copy.map(
                        known -> DeployedCopies.ofUser().stateOf(known, reference))
                .orElse(State.UNKNOWN));
        if (state != State.CURRENT) {
            CliContext.current()
                    .err()
                    .println(Printable.of("warning: " + vm + " starts with "
                            + (state == State.OUTDATED
                                    ? "an old copy of " + copy.orElseThrow().source()
                                            + ", which has changed since the last deploy"
                                    : "the copy of " + path + " from the last deploy, which may be old")
                            + ". To refresh it, run 'stardust deploy' in the project's directory"));
        }
    }

    /** A token may be allowed to start a VM, but not to read its deployment. */
    private List<FileCopy> copiesOf(String deployment) {
        try {
            List<Deployments.Version> history =
                    client.ask(Deployments.GET, null, deployment).history();
            String file =
                    history.isEmpty() ? null : history.get(history.size() - 1).text();
            return file == null ? List.of() : FileCopy.rememberedIn(file);
        } catch (CliException e) {
            return List.of();
        }
    }
}
