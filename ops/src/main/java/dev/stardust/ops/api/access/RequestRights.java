package dev.stardust.ops.api.access;

import dev.stardust.chunk.registry.Reference;
import dev.stardust.chunk.registry.Registries;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SecretReferences;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Checks what a request names against the rights of a token that has the operation's role. The settings of the VMs that it
 * creates are checked later, by {@link SpecRights}. Thread-safe.
 */
final class RequestRights {
    /** The path parameters whose values must have a limited token's prefix, with their words for users. */
    private static final Map<String, String> OWNED = Map.of(
            "vm",
            "VM",
            "deployment",
            "deployment",
            "volume",
            "volume",
            "secret",
            "secret",
            "network",
            "network",
            "base",
            "base");

    /** The operations that a limited token may use although their paths name nothing of its own. */
    private static final Set<Operation<?, ?>> OPEN_TO_LIMITED = Set.of(
            Api.JOB,
            Api.JOBS,
            Api.CANCEL_JOB,
            Api.DESCRIPTION,
            Tokens.SELF,
            Dashboard.PROBLEMS,
            Dashboard.TICKET,
            Dashboard.SESSION,
            Dashboard.SIGN_OUT,
            Dashboard.CONVERT,
            Dashboard.PREPARE,
            Nodes.SELF,
            Nodes.MEMORY,
            Nodes.CLUSTER,
            Nodes.HOSTS,
            Usage.GET,
            Usage.FILE_SYSTEMS,
            Upkeep.SETTINGS,
            Ingress.AUTHORITY,
            Images.LIST,
            Images.INSPECT,
            Images.SEEK,
            Images.KERNELS,
            Images.TAG,
            Images.IMPORT,
            Images.PULL,
            Images.PUSH,
            Images.REMOVE,
            Images.SAVE_BASE,
            Deployments.VALIDATE,
            Deployments.PLAN,
            Deployments.KEEP_PLAN,
            Deployments.DEPLOY,
            Deployments.APPLY,
            Vms.RUN,
            Snapshots.CLONE,
            Volumes.CREATE,
            Bundles.OFFER,
            Bundles.CHECK,
            Bundles.RUN,
            Bundles.IMPORT,
            Uploads.BEGIN,
            Uploads.PUT,
            Uploads.END,
            Uploads.REMOVE);

    /** The operations that run code in a guest, or change its files. */
    private static final Set<Operation<?, ?>> CONTROLLING = Set.of(
            Guests.CONSOLE,
            Guests.BEGIN,
            Guests.INPUT,
            Guests.OUTPUT,
            Guests.COPY,
            Guests.STEP,
            Resizes.ADD_DEVICE,
            Resizes.REMOVE_DEVICE,
            Images.SET_KERNEL);

    final OwnUploads uploads = new OwnUploads();

    private final Registries registries;

    RequestRights(Registries registries) {
        this.registries = registries;
    }

    /** Returns the request as the node may execute it, or fails. */
    <Q> Call<Q> admitted(Operation<Q, ?> operation, Call<Q> call, ClusterState state) {
        Caller caller = call.caller();
        if (caller.isLimited()
                && !namesOwnObject(operation, call, state)
                && !OPEN_TO_LIMITED.contains(operation)
                && !Visibility.isFiltered(operation)) {
            throw caller.forbidden("is limited to names that start with '" + caller.prefix() + "', but "
                    + operation.method() + " " + operation.path() + " concerns the whole cluster");
        }
        if (operation.equals(Images.SET_KERNEL)
                && state.find(Kind.VMS, call.word("vm"))
                        .map(vm -> vm.spec().extras().persistentMemory())
                        .filter(PersistentMemory::secureBoot)
                        .isPresent()) {
            throw caller.forbidden("cannot change the kernel of a VM with Secure Boot: ask an administrator");
        }
        if (CONTROLLING.contains(operation)) {
            state.find(Kind.VMS, call.word("vm")).ifPresent(vm -> SpecRights.requireControl(caller, vm));
        } else if (operation.equals(Secrets.SET)) {
            state.vms().values().stream()
                    .filter(vm -> SecretReferences.usesOf(vm.spec()).stream()
                            .anyMatch(use -> use.secret().equals(call.word("secret"))))
                    .forEach(vm -> SpecRights.requireControl(caller, vm));
        } else if (operation.equals(Deployments.PROMOTE) || operation.equals(Deployments.ROLL_BACK)) {
            // A held update has been resolved already.
            state.namesUnder(Kind.ROLLOUT_STEPS, call.word("deployment") + "/").stream()
                    .map(step -> state.all(Kind.ROLLOUT_STEPS).get(step).other())
                    .filter(Objects::nonNull)
                    .forEach(vm -> SpecRights.require(caller, vm));
        } else if (operation.equals(Images.REMOVE) || operation.equals(Images.PUSH)) {
            caller.requireCovered("image", call.word("image"));
        }
        if (operation.path().contains("{upload}")) {
            uploads.requireId(caller, call.word("upload"));
        }
        requireNames(caller, call.body());
        requireSources(call, state);
        requireNoHostAccess(call, state);
        return new Call<>(operation.request().cast(confined(caller, call.body())), call.words(), call.job(), caller);
    }

    /** Fails if the path names an object of somebody else. */
    private static boolean namesOwnObject(Operation<?, ?> operation, Call<?> call, ClusterState state) {
        if (operation.path().contains("{snapshot}")) {
            SpecRights.requireOwned(call.caller(), state, call.word("snapshot"));
            return true;
        }
        List<String> named = OWNED.keySet().stream()
                .filter(key -> operation.path().contains("{" + key + "}"))
                .toList();
        named.forEach(key -> call.caller().requireCovered(OWNED.get(key), call.word(key)));
        return !named.isEmpty();
    }

    private static void requireNames(Caller caller, Object body) {
        if (body instanceof Snapshots.Create create) {
            Stream.of(create.name(), create.withMemory()).forEach(name -> caller.requireCovered("snapshot name", name));
        } else if (body instanceof Images.Save save) {
            caller.requireCovered("base name", save.name());
        } else if (body instanceof Named tag) {
            caller.requireCovered("image name", tag.name());
        } else if (body instanceof Images.Commit commit) {
            caller.requireCovered("image name", commit.name());
        } else if (body instanceof Images.Import image) {
            caller.requireCovered("image name", image.name());
        } else if (body instanceof Uploads.File file) {
            caller.requireCovered("image name", file.image());
        } else if (body instanceof Volumes.Create volume) {
            caller.requireCovered("volume name", volume.name());
        } else if (body instanceof Volumes.Copies copies) {
            copies.names().forEach(name -> caller.requireCovered("volume name", name));
        } else if (body instanceof Volumes.GoBack reset
                && reset.to() != null
                && reset.to().contains("@")) {
            caller.requireCovered("volume", reset.to());
        } else if (body instanceof Bundles.Import bundle) {
            if (bundle.name() == null && caller.isLimited()) {
                throw caller.forbidden(
                        "must name the snapshot: add --name with a name that starts with '" + caller.prefix() + "'");
            }
            caller.requireCovered("snapshot name", bundle.name());
        }
    }

    /** Checks the VMs and snapshots whose memory or disks the request reads. */
    private static void requireSources(Call<?> call, ClusterState state) {
        Caller caller = call.caller();
        Object body = call.body();
        if (body instanceof Snapshots.Restore restore) {
            SpecRights.requireSource(caller, state, restore.snapshot());
            SpecRights.requireSourceVm(caller, state, call.word("vm")); // A restore can keep the VM's disks.
        } else if (body instanceof Snapshots.Compared compared) {
            SpecRights.requireSource(caller, state, call.word("snapshot"));
            SpecRights.requireSource(caller, state, compared.with());
            state.find(Kind.SNAPSHOTS, call.word("snapshot"))
                    .filter(snapshot -> compared.with() == null)
                    .ifPresent(snapshot -> SpecRights.requireSourceVm(
                            caller, state, snapshot.spec().name()));
        } else if (body instanceof Snapshots.Clone clone) {
            SpecRights.requireCloneSource(caller, state, clone.of());
        } else if (body instanceof Images.Save save) {
            SpecRights.requireSourceVm(caller, state, save.vm());
        } else if (body instanceof Images.Commit) {
            SpecRights.requireSourceVm(caller, state, call.word("vm"));
        }
    }

    private void requireNoHostAccess(Call<?> call, ClusterState state) {
        Caller caller = call.caller();
        Object body = call.body();
        if (body instanceof Images.Import image) {
            uploads.requirePath(caller, image.path());
        } else if (body instanceof Volumes.FromFile volume) {
            uploads.requirePath(caller, volume.path());
        } else if (body instanceof Bundles.File bundle) {
            uploads.requirePath(caller, bundle.path());
        } else if (body instanceof Bundles.Run bundle) {
            uploads.requirePath(caller, bundle.path());
        } else if (body instanceof Bundles.Import bundle) {
            uploads.requirePath(caller, bundle.path());
        } else if (body instanceof Secrets.Value secret) {
            uploads.requireId(caller, secret.upload());
        } else if (body instanceof Images.Push push) {
            String origin = state.find(Kind.IMAGES, call.word("image"))
                    .map(ImageEntry::reference)
                    .orElse(call.word("image"));
            requireRegistry(caller, registries.reference(push.target() == null ? origin : push.target()));
        } else if (body instanceof Images.Pull pull) {
            Reference reference = registries.reference(pull.reference());
            requireRegistry(caller, reference);
            caller.requireCovered("image name", pull.name() == null ? reference.imageName() : pull.name());
        }
    }

    private static void requireRegistry(Caller caller, Reference reference) {
        if (!caller.grants().registries().contains(reference.registry())) {
            throw caller.forbidden("cannot use the registry " + reference.registry()
                    + ". Ask an administrator for a token with --allow-registry " + reference.registry()
                    + ", or add the image with 'stardust load'");
        }
    }

    /** A bundle holds device state and chunk ids, which the node must be able to trust. */
    private static Object confined(Caller caller, Object body) {
        if (body instanceof Bundles.Run run) {
            return new Bundles.Run(run.path(), run.root(), run.key(), true, run.secrets(), run.vm());
        }
        if (body instanceof Bundles.Import bundle) {
            return new Bundles.Import(
                    bundle.path(), bundle.root(), bundle.key(), true, bundle.secrets(), bundle.name());
        }
        return body instanceof Uploads.File file ? OwnUploads.confined(caller, file) : body;
    }
}
