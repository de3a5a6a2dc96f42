package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Bundles.Checked;
import dev.stardust.ops.resource.Bundles.Chunks;
import dev.stardust.ops.resource.Bundles.Contents;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Named;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.GcRequest;
import dev.stardust.vm.bundle.BundleContents;
import dev.stardust.vm.bundle.BundleFile;
import dev.stardust.vm.bundle.BundleIntake;
import dev.stardust.vm.bundle.BundleKey;
import dev.stardust.vm.bundle.BundleSupply;
import dev.stardust.vm.bundle.ChunkBatch;
import dev.stardust.vm.bundle.PackedVm;
import dev.stardust.vm.bundle.Signer;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SaveRestrictions;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmPolicy;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.Keeping;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Handles the API requests that export VMs to bundles (.smolmachine files) and run or import bundles. The client writes
 * the file, so signing keys and passwords never reach the node.
 */
final class BundleRoutes {
    private static final int MAX_DOWNLOADS = 4;

    /** A web server is assumed to be this many times slower than a disk. */
    static final int WEB_DIVISOR = 8;

    private final AsyncPermits downloads = new AsyncPermits(MAX_DOWNLOADS);
    private final AsyncPermits files = new AsyncPermits(MAX_DOWNLOADS);
    private final BundleIntake forRuns = new BundleIntake();
    private final Settings settings;
    private final HttpAccess web;
    private final UploadStore uploads;
    private final Supplier<Member> node;
    private final DeploymentRoutes deployments;
    private KeyEnvelope envelope;

    BundleRoutes(Settings settings, UploadStore uploads, Supplier<Member> node, DeploymentRoutes deployments) {
        this.settings = settings;
        web = new HttpAccess(System.getenv(), settings.data());
        this.uploads = uploads;
        this.node = node;
        this.deployments = deployments;
    }

    void addTo(Routes routes) {
        routes.on(Bundles.PACK, call -> pack(call.body()))
                .on(Bundles.CHUNKS, call -> chunks(call.body()))
                .on(
                        Bundles.OFFER,
                        call -> CompletableFuture.completedStage(
                                new Clusters.Offer(envelope().offer())))
                .on(Bundles.CHECK, call -> check(call.body()))
                .on(Bundles.RUN, call -> run(call.body(), call.job()))
                .on(Bundles.IMPORT, call -> importSnapshot(call.body(), call.job()));
    }

    private CompletionStage<Contents> pack(Bundles.Pack request) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            SnapshotEntry snapshot = picture.all(Kind.SNAPSHOTS).get(request.of());
            if (snapshot == null && !picture.vms().containsKey(request.of())) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no VM or snapshot named " + request.of()
                                + ": see 'stardust ps' and 'stardust snapshot ls'");
            }
            ResolvedSpec vm = snapshot != null
                    ? snapshot.whole(request.of())
                    : picture.vms().get(request.of()).spec();
            return member.withFiles(() ->
                            new BootFileStore(settings.name(), member.chunks().tier()).stored(vm))
                    .thenCompose(stored -> snapshot != null
                            ? contents(request, stored, snapshot.policy(), snapshot.made())
                            : collectGarbage(request, picture)
                                    .thenCompose(collected -> packNow(request, picture, stored)));
        });
    }

    private CompletionStage<Void> collectGarbage(Bundles.Pack request, Picture picture) {
        return GcRequest.beforeSave(
                GcPolicy.PACK, node.get().hostDesk(), picture, request.of(), !Boolean.FALSE.equals(request.memory()));
    }

    private CompletionStage<Contents> packNow(Bundles.Pack request, Picture picture, ResolvedSpec now) {
        if (Boolean.TRUE.equals(request.memory())) {
            SaveRestrictions.requireSavableMemory(now);
        }
        boolean disksAlone = Boolean.FALSE.equals(request.memory()) || SaveRestrictions.savesOnlyDisks(now);
        PackedVm.of(now, "", disksAlone); // Rejects a VM that cannot be packed, before its state is saved.
        new BundleRegions(request).requirePackable(picture, now);
        String made = Instant.now().truncatedTo(ChronoUnit.MILLIS).toString();
        // Quiesce the guest, because disks without their memory must be consistent by themselves.
        return node.get()
                .snapshots()
                .keepToPack(picture, request.of(), new Keeping(disksAlone && now.linux() != null, disksAlone, 0))
                .thenCompose(saved -> contents(
                        request,
                        saved.spec().withBoot(now.boot()),
                        VmPolicy.of(picture.vms().get(request.of())),
                        made));
    }

    private CompletionStage<Contents> contents(Bundles.Pack request, ResolvedSpec saved, VmPolicy policy, String made) {
        PackedVm vm =
                PackedVm.of(saved, made, Boolean.FALSE.equals(request.memory())).withPolicy(policy);
        if (Boolean.TRUE.equals(request.memory()) && !vm.hasMemory()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack the memory of " + request.of()
                            + ": it has none, because the VM was not running. Start the VM first, or leave out --with-state");
        }
        if (vm.hasMemory() && !vm.secrets().isEmpty() && !request.encrypted()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the memory of " + request.of() + " may contain its secrets (" + String.join(", ", vm.secrets())
                            + "): add --encrypt, or use --disk-only to leave the memory out");
        }
        if (saved.extras().volumes().stream().anyMatch(volume -> volume.content() == null)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack " + request.of()
                            + ": one of its volumes has not been created yet. Start the VM once first");
        }
        return vm.hasRegions()
                ? inOwnThread(files, () -> new BundleRegions(request)
                        .contents(vm, saved.extras().regions(), node.get(), Member.temporary(settings)))
                : CompletableFuture.completedStage(new Contents(Json.tree(vm)));
    }

    private CompletionStage<Chunks> chunks(byte[] asked) {
        Member member = node.get();
        ChunkTier ring = member.chunks().tier();
        List<ChunkId> ids = FileWork.done(() -> ChunkBatch.asked(asked));
        return ring.bring(ids).thenCompose(here -> member.withFiles(() -> new Chunks(ChunkBatch.answer(ids, ring))));
    }

    private CompletionStage<Checked> check(Bundles.File request) {
        Member member = node.get();
        String path = readable(request.path());
        return member.catalog()
                .shown()
                .thenCompose(picture -> reading(path, () -> {
                    try (BundleFile file = BundleFile.open(path, web)) {
                        Signer known = file.signerOf(signers());
                        PackedVm vm = contents(file, request.key()).vm();
                        return new Checked(
                                file.root(),
                                file.signer(),
                                known == null ? null : known.name(),
                                vm.vm().name(),
                                notes(vm, picture));
                    }
                }));
    }

    private static List<String> notes(PackedVm vm, Picture picture) {
        List<String> notes = new ArrayList<>();
        if (!canResumeMemory(vm, picture)) {
            notes.add("the VM boots from its disks: its saved memory needs "
                    + vm.vm().hypervisor().label() + ", which no host in this cluster has");
        }
        if (vm.wants() != null) {
            notes.add("the VM originally ran with " + vm.wants().options()
                    + "; here it gets only the options that you pass");
        }
        return notes;
    }

    /** Reads on a separate thread, because a slow read must not occupy the threads that start VMs. */
    private <T> CompletionStage<T> reading(String where, FileWork<T> work) {
        return inOwnThread(BundleFile.isOnWeb(where) ? downloads : files, work);
    }

    private static <T> CompletionStage<T> inOwnThread(AsyncPermits permits, FileWork<T> work) {
        return permits.run(() -> CompletableFuture.supplyAsync(() -> FileWork.done(work), download -> {
            Thread thread = new Thread(download, "bundle-download");
            thread.setDaemon(true);
            thread.start();
        }));
    }

    private String readable(String where) {
        return BundleFile.isOnWeb(where)
                ? where
                : Names.readable(settings, where).toString();
    }

    private List<Signer> signers() throws IOException {
        return Signer.read(settings.data().resolve(Signer.TRUSTED));
    }

    private synchronized KeyEnvelope envelope() {
        if (envelope == null) {
            envelope = new KeyEnvelope();
        }
        return envelope;
    }

    private BundleContents contents(BundleFile file, String key) throws IOException {
        if (key == null) {
            return file.contents(null);
        }
        boolean sealed = key.contains(" ");
        return file.contents(
                BundleKey.ofHex(sealed ? HexFormat.of().formatHex(envelope().openKey(key)) : key));
    }

    /** Returns whether any host can resume the bundle's memory, as far as that is known before trying. */
    private static boolean canResumeMemory(PackedVm vm, Picture picture) {
        return !vm.hasMemory()
                || picture.all(Kind.HOSTS).values().stream()
                        .anyMatch(host -> host.hypervisors().contains(vm.vm().hypervisor()));
    }

    private CompletionStage<Plan> run(Bundles.Run request, Job job) {
        Bundles.Import source = new Bundles.Import(
                request.path(), request.root(), request.key(), request.trustedOnly(), request.secrets(), null);
        ObjectNode vm =
                request.vm() instanceof ObjectNode given ? given.deepCopy() : JsonNodeFactory.instance.objectNode();
        return opened(source, bundle -> run(bundle, vm, job))
                .thenCompose(started -> started)
                .thenApplyAsync(
                        plan -> deleteUpload(request.path(), plan), node.get().blocking());
    }

    private CompletionStage<Plan> run(Opened bundle, ObjectNode wanted, Job job) throws IOException {
        Member member = node.get();
        Picture picture = bundle.picture();
        ResolvedSpec packed = bundle.vm().vm();
        String name = wanted.path("name").asText(packed.name());
        VmRestorer.requireSnapshotSupport(picture);
        VmCloner.requireFree(picture, name);
        if (wanted.hasNonNull("host")) {
            picture.hostNamed(wanted.path("host").asText());
        }
        if (wanted.has("volumes")
                && (bundle.vm().hasMemory()
                        || wanted.path("volumes").findValues("folder").size()
                                < wanted.path("volumes").size())) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot use -v with " + bundle.file()
                            + ": a bundle accepts no additional volumes, and accepts host directories only if it was"
                            + " packed with --disk-only");
        }
        wanted.put("name", name).put("base", packed.name());
        SnapshotEntry snapshot = bundle.snapshot(member.keys());
        String root = bundle.file().root();

        if (forRuns.knows(root, bundle.vm()) || !loadsLazily(bundle)) {
            forRuns.take(root, bundle.contents(), bundle.vm(), member.chunks().tier(), job::progress);
            return deployments.run(wanted, snapshot, job);
        }
        try (BundleSupply supply = new BundleSupply(bundle.contents(), bundle.vm(), member.chunks())) {
            supply.offer();
            CompletableFuture<Plan> started =
                    deployments.run(wanted, snapshot, job).toCompletableFuture();
            new LazyBundleRun(member, picture, name, packed, job).readWhileStarting(supply, started);
            forRuns.note(root, bundle.vm());
            return started;
        }
    }

    private boolean loadsLazily(Opened bundle) throws IOException {
        long leastBytes =
                settings.lazyFromBytes() / (BundleFile.isOnWeb(bundle.file().toString()) ? WEB_DIVISOR : 1);
        return bundle.contents().rawBytes() >= leastBytes && bundle.file().signerOf(signers()) != null;
    }

    private CompletionStage<Named> importSnapshot(Bundles.Import request, Job job) {
        if (request.name() != null) {
            Names.require("a snapshot", request.name());
        }
        return opened(request, bundle -> {
                    SnapshotDesk.requireNew(
                            bundle.picture(),
                            request.name() == null ? bundle.vm().vm().name() : request.name());
                    // Copy every chunk, which also repairs hosts that lack their replicas.
                    bundle.contents().copy(bundle.vm(), node.get().chunks().tier(), job::progress);
                    return bundle.snapshot(node.get().keys());
                })
                .thenCompose(moment -> {
                    String name = request.name() == null ? moment.spec().name() : request.name();
                    return node.get().snapshots().register("registering snapshot " + name, picture -> {
                        SnapshotDesk.requireNew(picture, name);
                        return new Change<>(
                                List.of(picture.unchanged(Kind.SNAPSHOTS, name), picture.unchanged(Kind.BASES, name)),
                                List.of(Kind.SNAPSHOTS.put(name, moment)),
                                new Named(name));
                    });
                })
                .thenApplyAsync(
                        named -> deleteUpload(request.path(), named), node.get().blocking());
    }

    /** Deletes the bundle file if it was uploaded for this request. */
    private <T> T deleteUpload(String path, T answer) {
        if (!BundleFile.isOnWeb(path)) {
            uploads.deleteIfUploaded(Path.of(path));
        }
        return answer;
    }

    /** A bundle that passed the trust check, and its VM adapted to this cluster. */
    private record Opened(Picture picture, BundleFile file, BundleContents contents, PackedVm vm) {
        SnapshotEntry snapshot(KeyWrapper keys) throws IOException {
            return new SnapshotEntry(vm.importedWith(keys), vm.made(), null, null, 0, 0).withPolicy(vm.policy());
        }
    }

    private interface Use<T> {
        T of(Opened bundle) throws IOException;
    }

    private <T> CompletionStage<T> opened(Bundles.Import request, Use<T> use) {
        Member member = node.get();
        String path = readable(request.path());
        return member.catalog()
                .current()
                .thenCompose(picture -> reading(path, () -> {
                    try (BundleFile file = BundleFile.open(path, web)) {
                        requireTrust(file, request);
                        BundleContents contents = contents(file, request.key());
                        PackedVm packed = contents.vm();
                        if (packed.vm().linux() != null && packed.vm().linux().layered()) {
                            picture.requireLevel(HostEntry.DENSITY_LEVEL);
                        }
                        if (packed.vm().hypervisor().has(Capability.HOST_KERNEL)) {
                            picture.requireLevel(HostEntry.DENSITY_LEVEL);
                            requireMountable(file);
                        }
                        if (!packed.vm().boot().files().isEmpty()) {
                            picture.requireLevel(HostEntry.HANDOVER_LEVEL);
                        }
                        if (packed.hasPersistentMemory()) {
                            picture.requireLevel(HostEntry.PERSISTENT_MEMORY_LEVEL);
                        }
                        PackedVm vm = withSecrets(
                                canResumeMemory(packed, picture) ? packed : packed.disksAlone(), request.secrets());
                        return use.of(new Opened(picture, file, contents, vm));
                    }
                }));
    }

    private void requireMountable(BundleFile file) throws IOException {
        if (file.signerOf(signers()) == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    file
                            + " holds a container, whose disks a host mounts only if a trusted key signed them. Pack it with --sign, and add the signer's stardust-public-key line to "
                            + settings.data().resolve(Signer.TRUSTED));
        }
    }

    private void requireTrust(BundleFile file, Bundles.Import request) throws IOException {
        if (!file.root().equals(request.root())) {
            throw new ClusterException(ErrorCode.CONFLICT, file + " has changed since it was checked: try again");
        }
        if ((settings.trustedOnly() || request.trustedOnly()) && file.signerOf(signers()) == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    file + (file.isSigned() ? " is signed by " + file.signer() + ", a key that" : " is not signed, and")
                            + " host " + settings.name()
                            + (file.isSigned() ? " does not trust" : " accepts only bundles signed by a trusted key")
                            + ". To trust a signer, add the signer's stardust-public-key line to "
                            + settings.data().resolve(Signer.TRUSTED));
        }
    }

    private static PackedVm withSecrets(PackedVm vm, Map<String, String> files) {
        Map<String, String> given = files == null ? Map.of() : files;
        if (!given.keySet().equals(vm.secrets())) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    vm.secrets().isEmpty()
                            ? "VM " + vm.vm().name() + " takes no secrets: leave out --secret"
                            : "VM " + vm.vm().name() + " takes the secrets " + String.join(", ", vm.secrets())
                                    + ": pass each with --secret NAME=FILE, where FILE is on the VM's host");
        }
        return vm.withSecrets(given);
    }
}
