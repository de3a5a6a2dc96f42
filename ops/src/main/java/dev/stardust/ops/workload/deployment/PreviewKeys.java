package dev.stardust.ops.workload.deployment;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.Deployments.Route;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.CloneSettings.Previews;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Creates and returns the keys of private clones. A key is never part of a job's result, which viewers can read. */
public record PreviewKeys(Supplier<StateCache> stateCache, Supplier<KeyWrapper> keys, Supplier<FileExecutor> io) {
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final int KEY_BYTES = 16;

    /** Returns the settings of a new clone, still without names; null without a previews domain. */
    CompletionStage<Previews> create(String clone, boolean isPublic) {
        KeyWrapper wrapper = keys.get();
        FileExecutor executor = io.get();
        return stateCache.get().current().thenCompose(state -> {
            boolean hasDomain =
                    IngressEntry.of(state).map(IngressEntry::previews).isPresent();
            if (isPublic && !hasDomain) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot make " + clone + " public: the ingress has no previews domain, so a clone gets no URL. "
                                + CloneOverrides.SET_PREVIEWS);
            }
            if (isPublic || !hasDomain) {
                return CompletableFuture.completedStage(isPublic ? new Previews(Map.of(), null, null) : null);
            }
            byte[] random = new byte[KEY_BYTES];
            RANDOM.nextBytes(random);
            String key = HexFormat.of().formatHex(random);
            return executor.submit(() -> new Previews(
                    Map.of(), wrapper.wrap(key.getBytes(StandardCharsets.US_ASCII), context(clone)), Sha256.of(key)));
        });
    }

    /** Returns the revision of a deploy. A clone that is older than the previews domain gets its key and its names now. */
    public CompletionStage<Revision> addedTo(Revision file, String text) {
        DeployOverrides options = file.overridesOrNone();
        CloneSettings settings = options.cloned();
        if (settings == null || settings.restored() != null || settings.previews() != null) {
            return CompletableFuture.completedStage(file);
        }
        return stateCache
                .get()
                .current()
                .thenCompose(state ->
                        // A rollback may have restored a revision from before the key.
                        Revision.all(state, options.name()).descendingMap().values().stream()
                                .flatMap(earlier -> CloneOverrides.previewsOf(earlier).stream())
                                .findFirst()
                                .map(CompletableFuture::completedStage)
                                .orElseGet(() -> create(options.name(), false))
                                .thenApply(previews -> file.overriding(
                                        CloneOverrides.withPreviews(state, file, text, options, previews))));
    }

    /** Returns a deployment's routes, with the key if it is a private clone. */
    public CompletionStage<Route[]> urls(String deployment, Caller caller) {
        KeyWrapper wrapper = keys.get();
        FileExecutor executor = io.get();
        return stateCache.get().shown().thenCompose(state -> {
            state.require(Kind.DEPLOYMENTS, "deployment", deployment);
            List<Route> routes = RouteViews.ofDeployment(state, deployment);
            String encrypted = CloneEntry.settingsOf(state, deployment)
                    .map(CloneSettings::previews)
                    .map(Previews::key)
                    .orElse(null);
            if (encrypted == null || routes.isEmpty()) {
                return CompletableFuture.completedStage(routes.toArray(Route[]::new));
            }
            // The key opens the clone's data, as a shell in its VMs would.
            state.index()
                    .vmsOf(deployment)
                    .forEach(vm -> SpecRights.requireControl(caller, state.vms().get(vm)));
            return executor.submit(() -> decrypt(wrapper, deployment, encrypted))
                    .thenApply(key -> routes.stream()
                            .map(route -> new Route(
                                    route.service(),
                                    route.url() + "?stardust-key=" + key,
                                    route.guestPort(),
                                    true,
                                    key))
                            .toArray(Route[]::new));
        });
    }

    private static String decrypt(KeyWrapper wrapper, String clone, String encrypted) throws IOException {
        try {
            return new String(wrapper.unwrap(encrypted, context(clone)), StandardCharsets.US_ASCII);
        } catch (KeyWrapper.UnavailableException e) {
            throw e;
        } catch (IOException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot decrypt the key of " + clone + ": " + e.getMessage()
                            + ". Its earlier URLs still work. For a new key, run 'stardust deployment clone " + clone
                            + " NAME'");
        }
    }

    private static String context(String clone) {
        return "preview " + clone;
    }
}
