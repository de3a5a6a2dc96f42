package dev.stardust.ops.workload.vm;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.resource.SecureBoot.TrustEntry;
import dev.stardust.vm.boot.secure.BootVerifier;
import dev.stardust.vm.boot.secure.Certificates;
import dev.stardust.vm.boot.secure.TrustStore;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SignedBuild;
import dev.stardust.vm.state.StateCache;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Manages the trusted certificates, the signed builds and the approvals of Secure Boot. */
public record SecureBootService(Supplier<StateCache> stateCache) {
    private static final int MIN_ID_DIGITS = 4;

    public CompletionStage<TrustEntry[]> list() {
        return stateCache.get().shown().thenApply(SecureBootService::list);
    }

    private static TrustEntry[] list(ClusterState state) {
        TrustStore trust = TrustStore.of(state);
        return Stream.concat(
                        trust.certificates().stream().map(SecureBootService::describe),
                        state.all(Kind.SIGNED_BUILDS).values().stream()
                                .sorted(Comparator.comparing(SignedBuild::added))
                                .map(build -> describe(build, trust)))
                .toArray(TrustEntry[]::new);
    }

    private static TrustEntry describe(X509Certificate certificate) {
        return new TrustEntry(
                Certificates.fingerprint(certificate), "certificate", Certificates.subject(certificate), null);
    }

    private static TrustEntry describe(SignedBuild build, TrustStore trust) {
        return new TrustEntry(
                Sha256.of(build.files()),
                "build",
                trust.signerOf(build).map(Certificates::subject).orElse(null),
                build.added());
    }

    public CompletionStage<TrustEntry> trust(X509Certificate certificate) {
        TrustEntry entry = describe(certificate);
        return stateCache.get().change("trusting a certificate", state -> {
            return new Change<>(
                    List.of(),
                    List.of(Kind.BOOT_CERTIFICATES.put(entry.name(), Certificates.encode(certificate))),
                    entry);
        });
    }

    public CompletionStage<TrustEntry> addBuild(SecureBoot.NewBuild request) {
        SignedBuild build = new SignedBuild(
                request.files(),
                request.signature(),
                Instant.now().truncatedTo(ChronoUnit.SECONDS).toString());
        return stateCache.get().change("adding a signed build", state -> {
            TrustEntry entry = describe(build, TrustStore.of(state));
            if (entry.subject() == null) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot add the build: the signing key belongs to no trusted certificate. Add its certificate with 'stardust secure-boot trust FILE'");
            }
            return new Change<>(List.of(), List.of(Kind.SIGNED_BUILDS.put(entry.name(), build)), entry);
        });
    }

    public CompletionStage<Named> untrust(String id) {
        String prefix = id.replace(":", "").toLowerCase(Locale.ROOT); // OpenSSL prints fingerprints as AB:CD.
        return stateCache.get().change("removing a certificate or build", state -> {
            List<String> found = Stream.of(list(state))
                    .map(TrustEntry::name)
                    .filter(name -> name.startsWith(prefix))
                    .toList();
            if (found.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no certificate or build " + id + ": list the ids with 'stardust secure-boot ls'");
            }
            if (found.size() > 1 || prefix.length() < MIN_ID_DIGITS) {
                throw new ClusterException(
                        ErrorCode.USAGE, "the id " + id + " is too short: copy it from 'stardust secure-boot ls'");
            }
            String name = found.get(0);
            return new Change<>(
                    List.of(),
                    List.of(Kind.BOOT_CERTIFICATES.delete(name), Kind.SIGNED_BUILDS.delete(name)),
                    new Named(name));
        });
    }

    public CompletionStage<Named> approve(String vm) {
        StateCache stateCache = this.stateCache.get();
        return stateCache.current().thenCompose(state -> {
            state.placed(vm);
            // A restored VM of a deployment boots its current revision next.
            ResolvedSpec spec = state.vms().get(vm).updated().spec();
            // Turning Secure Boot off also needs an approval.
            if (!spec.hasSecureBoot()
                    && MemoryEntry.of(state, spec).map(MemoryEntry::approved).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot approve VM " + vm
                                + ": it does not use Secure Boot. Deploy it with 'secureBoot: true', or run it with --secure-boot");
            }
            return MemoryEntry.update(stateCache, spec, entry -> entry.withApproved(BootVerifier.configuration(spec)))
                    .thenApply(updated -> new Named(vm));
        });
    }
}
