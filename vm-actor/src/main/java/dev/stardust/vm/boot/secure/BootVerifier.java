package dev.stardust.vm.boot.secure;

import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SignedBuild;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Decides whether a VM's kernel, Stardust's own files and the host are trusted with the VM's persistent memory. Thread-safe. */
public final class BootVerifier {
    private static final Path EFI_VARIABLES = Path.of("/sys/firmware/efi/efivars");
    private static final String SECURE_BOOT_VARIABLE = "SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c";

    /** In efivarfs, the attributes of a variable precede its value. */
    private static final int ATTRIBUTE_BYTES = 4;

    private static final long TIMEOUT_S = 10;
    private static final int MAX_NAMED_FILES = 3;

    private final Supplier<CompletionStage<ClusterState>> state;
    private final KernelSigners kernels;
    private final BuildFiles files;
    private final Path efiVariables;

    public BootVerifier(StateCache stateCache, ChunkTier chunks, Path temporaryDirectory) {
        this(
                () -> stateCache.current(),
                new KernelSigners(
                        chunks, (manifest, target) -> ManifestFiles.copy(chunks, manifest, target), temporaryDirectory),
                new BuildFiles(System.getProperty("java.class.path")),
                EFI_VARIABLES);
    }

    BootVerifier(
            Supplier<CompletionStage<ClusterState>> state, KernelSigners kernels, BuildFiles files, Path efiVariables) {
        this.state = state;
        this.kernels = kernels;
        this.files = files;
        this.efiVariables = efiVariables;
    }

    /**
     * Returns why this boot is not trusted, with the remedy. Returns empty if it is trusted or the VM does not use
     * Secure Boot. The caller also compares {@link #configuration} with the approved one. Blocks.
     *
     * @throws IOException if the cluster state or the kernel is unavailable; a retry may succeed
     */
    public Optional<String> check(ResolvedSpec spec) throws IOException {
        if (!spec.hasSecureBoot()) {
            return Optional.empty();
        }
        ClusterState clusterState = currentState();
        TrustStore trust = TrustStore.of(clusterState);
        List<String> reasons = Stream.of(
                        checkKernel(spec, trust), checkFiles(clusterState, trust), checkHost(clusterState))
                .flatMap(Optional::stream)
                .toList();
        return reasons.isEmpty() ? Optional.empty() : Optional.of(String.join(". Also, ", reasons));
    }

    /**
     * Returns {@code INITRD:ARGUMENTS}: the digest of the initrd or the modules, and the digest of all that the user and
     * the image put on the kernel command line. Returns null if the VM does not use Secure Boot. The value is stored, so
     * it must not change between versions.
     */
    public static String configuration(ResolvedSpec spec) {
        if (!spec.hasSecureBoot()) {
            return null;
        }
        ImageLinux linux = spec.linux();
        if (linux == null) {
            return digest(spec.boot().initrd()) + ":" + digest(spec.boot().args());
        }
        return digest(manifest(linux.initrd()), manifest(linux.modules())) + ":"
                + digest(
                        linux.root(),
                        linux.rootType(),
                        linux.init(),
                        linux.args(),
                        spec.boot().args(),
                        spec.workload() == null ? null : spec.workload().guest().hostname(),
                        spec.disks().stream().limit(1).anyMatch(ResolvedSpec.Disk::readOnly) ? "ro" : "rw");
    }

    /** Returns the configuration with the initrd of {@code spec}, which uses Secure Boot, and the command line of {@code approved}. */
    public static String approvingInitrd(String approved, ResolvedSpec spec) {
        String wanted = configuration(spec);
        return wanted.substring(0, wanted.indexOf(':') + 1) + approved.substring(approved.indexOf(':') + 1);
    }

    private static String manifest(StoredFile file) {
        return file == null ? null : file.manifest();
    }

    private static String digest(String... values) {
        return Sha256.of(Json.write(values));
    }

    /** A stale view could still contain a certificate that has been removed. */
    private ClusterState currentState() throws IOException {
        try {
            return state.get()
                    .toCompletableFuture()
                    .copy()
                    .orTimeout(TIMEOUT_S, TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException e) {
            throw new IOException("cannot read the trusted certificates from the cluster state: " + Causes.text(e), e);
        }
    }

    private Optional<String> checkKernel(ResolvedSpec spec, TrustStore trust) throws IOException {
        if (spec.linux() == null) {
            return Optional.of(
                    "the VM does not boot Linux from an image. Import its kernel with 'stardust kernel import'");
        }
        try {
            List<Authenticode.Signer> signers = kernels.of(spec.linux().kernel());
            return signers.stream().anyMatch(trust::trusts)
                    ? Optional.empty()
                    : Optional.of(
                            "the kernel's signer '"
                                    + Certificates.subject(signers.get(0).certificate())
                                    + "' is not trusted. Add its certificate or its issuer's with 'stardust secure-boot trust FILE'");
        } catch (UntrustedException e) {
            return Optional.of(e.getMessage() + ". Import a signed kernel and run 'stardust kernel set " + spec.name()
                    + " KERNEL'");
        }
    }

    private Optional<String> checkFiles(ClusterState clusterState, TrustStore trust) throws IOException {
        String actual = files.list();
        Collection<SignedBuild> builds = clusterState.all(Kind.SIGNED_BUILDS).values();
        if (builds.stream()
                .anyMatch(build ->
                        build.files().equals(actual) && trust.signerOf(build).isPresent())) {
            return Optional.empty();
        }
        String problem = builds.stream()
                .filter(build -> trust.signerOf(build).isPresent())
                .map(build -> BuildFiles.differences(actual, build.files()))
                .min(Comparator.comparingInt(List::size))
                .map(names -> "differ from the signed list ("
                        + names.stream().limit(MAX_NAMED_FILES).collect(Collectors.joining(", "))
                        + (names.size() > MAX_NAMED_FILES ? ", ...)" : ")"))
                .orElse("are not signed by a trusted key");
        return Optional.of("Stardust's files on the host " + problem
                + ". If they are genuine, run 'stardust secure-boot sign --key FILE' with that build");
    }

    private Optional<String> checkHost(ClusterState clusterState) {
        return !ClusterSetting.HOST_SECURE_BOOT.isOn(clusterState) || hostHasSecureBoot()
                ? Optional.empty()
                : Optional.of(
                        "the host did not boot with UEFI Secure Boot. Enable it in the firmware, or run 'stardust cluster set host-secure-boot off'");
    }

    private boolean hostHasSecureBoot() {
        try {
            byte[] variable = Files.readAllBytes(efiVariables.resolve(SECURE_BOOT_VARIABLE));
            return variable.length == ATTRIBUTE_BYTES + 1 && variable[ATTRIBUTE_BYTES] == 1;
        } catch (IOException e) {
            return false; // A host with a legacy BIOS has no variables.
        }
    }
}
