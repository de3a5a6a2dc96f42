package dev.stardust.ops.workload.bundle;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Bundles.Checked;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.snapshot.bundle.BundleContents;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleKey;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.snapshot.bundle.Signer;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Opens and decrypts bundles, and checks that this cluster trusts and supports them. */
public final class BundleReader {
    private final Settings settings;
    private final Supplier<StateCache> stateCache;
    private final JobTracker jobs;
    private final HttpAccess web;
    private KeyEnvelope envelope;

    public BundleReader(Settings settings, Supplier<StateCache> stateCache, JobTracker jobs, HttpAccess web) {
        this.settings = settings;
        this.stateCache = stateCache;
        this.jobs = jobs;
        this.web = web;
    }

    public CompletionStage<Checked> check(Bundles.File request) {
        StateCache stateCache = this.stateCache.get();
        String path = readable(request.path());
        return stateCache
                .shown()
                .thenCompose(clusterState -> reading(path, () -> {
                    try (BundleFile file = BundleFile.open(path, web)) {
                        Signer known = file.signerOf(signers());
                        PackedVm vm = decrypt(file, request.key()).vm();
                        return new Checked(
                                file.root(),
                                file.signer(),
                                known == null ? null : known.name(),
                                vm.vm().name(),
                                notes(vm, clusterState, known != null),
                                Bundles.Declared.of(vm));
                    }
                }));
    }

    private static List<String> notes(PackedVm vm, ClusterState clusterState, boolean trusted) {
        List<String> notes = new ArrayList<>();
        whyDisksOnly(vm, clusterState, trusted).ifPresent(why -> notes.add("the VM boots from its disks: " + why));
        if (vm.wants() != null) {
            notes.add("the VM originally ran with " + vm.wants().options());
        }
        return notes;
    }

    /** Reads on a separate thread, because a slow read must not occupy the threads that start VMs. */
    private <T> CompletionStage<T> reading(String where, FileTask<T> work) {
        return jobs.run(
                BundleFile.isOnWeb(where) ? Limit.BUNDLE_DOWNLOAD : Limit.BUNDLE_FILE, () -> FileTask.done(work));
    }

    private String readable(String where) {
        return BundleFile.isOnWeb(where)
                ? where
                : Names.readable(settings, where).toString();
    }

    private List<Signer> signers() throws IOException {
        return Signer.read(settings.data().resolve(Signer.TRUSTED));
    }

    /** Returns the offer for which a client seals a bundle's key. */
    public String offer() {
        return keyEnvelope().offer();
    }

    private synchronized KeyEnvelope keyEnvelope() {
        if (envelope == null) {
            envelope = new KeyEnvelope();
        }
        return envelope;
    }

    private BundleContents decrypt(BundleFile file, String key) throws IOException {
        if (key == null) {
            return file.contents(null);
        }
        boolean sealed = key.contains(" ");
        return file.contents(
                BundleKey.ofHex(sealed ? HexFormat.of().formatHex(keyEnvelope().openKey(key)) : key));
    }

    /** Returns why no host can resume the bundle's memory, as far as that is known before trying. */
    static Optional<String> whyDisksOnly(PackedVm vm, ClusterState clusterState, boolean trusted) {
        if (!vm.hasMemory()) {
            return Optional.empty();
        }
        if (clusterState.all(Kind.HOSTS).values().stream()
                .noneMatch(host -> host.hypervisors().contains(vm.vm().hypervisor()))) {
            return Optional.of(
                    "its saved memory needs " + vm.vm().hypervisor().label() + ", which no host in this cluster has");
        }
        // A node of 0.4 cannot read the mark of an untrusted state, and a state without it stays trusted.
        return trusted || clusterState.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                ? Optional.empty()
                : Optional.of("its saved memory needs a trusted signer until all hosts are upgraded");
    }

    /** A bundle that passed the trust check, and its VM adapted to this cluster. */
    record Opened(ClusterState clusterState, BundleFile file, BundleContents contents, PackedVm vm, boolean trusted) {
        SnapshotEntry snapshot(KeyWrapper keys) throws IOException {
            ResolvedSpec spec = vm.importedWith(keys);
            return SnapshotEntry.builder()
                    .spec(
                            trusted
                                    ? spec
                                    : spec.toBuilder()
                                            .state(StoredState.untrusted(spec.state()))
                                            .build())
                    .made(vm.made())
                    .policy(vm.policy())
                    .marks(Set.of(SnapshotEntry.IMPORTED))
                    .build();
        }
    }

    interface Use<T> {
        T of(Opened bundle) throws IOException;
    }

    <T> CompletionStage<T> opened(Bundles.Import request, Use<T> use) {
        StateCache stateCache = this.stateCache.get();
        String path = readable(request.path());
        return stateCache
                .current()
                .thenCompose(clusterState -> reading(path, () -> {
                    try (BundleFile file = BundleFile.open(path, web)) {
                        requireTrust(file, request);
                        BundleContents contents = decrypt(file, request.key());
                        PackedVm packed = contents.vm();
                        if (packed.vm().hypervisor() == Hypervisor.CONTAINER) {
                            requireMountable(file);
                        }
                        boolean trusted = file.signerOf(signers()) != null;
                        PackedVm vm = withSecrets(
                                whyDisksOnly(packed, clusterState, trusted).isEmpty() ? packed : packed.disksAlone(),
                                request.secrets());
                        StoredState.requireReadable(vm.vm().state(), clusterState);
                        return use.of(new Opened(clusterState, file, contents, vm, trusted));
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
            String problem = file.isSigned()
                    ? " is signed by " + file.signer() + ", a key that host " + settings.name() + " does not trust"
                    : " is not signed";
            String rule = settings.trustedOnly()
                    ? "Host " + settings.name() + " accepts only bundles signed by a trusted key"
                    : "With --trusted-only or an operator's token, a bundle must be signed by a trusted key";
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    file + problem + ". " + rule + ". To trust a signer, add the signer's stardust-public-key line to "
                            + settings.data().resolve(Signer.TRUSTED));
        }
    }

    private static PackedVm withSecrets(PackedVm vm, Map<String, String> files) {
        Map<String, String> given = files == null ? Map.of() : files;
        if (!given.keySet().equals(vm.secrets())
                || given.values().stream()
                        .anyMatch(file -> !String.valueOf(file).contains("/"))) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    vm.secrets().isEmpty()
                            ? "VM " + vm.vm().name() + " takes no secrets: leave out --secret"
                            : "VM " + vm.vm().name() + " takes the secrets "
                                    + Names.printable(String.join(", ", vm.secrets()))
                                    + ": pass each with --secret NAME=FILE, where FILE is on the VM's host");
        }
        return vm.withSecrets(given);
    }
}
