package dev.stardust.vm.boot.secure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.boot.TestKernel;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SignedBuild;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Clock;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BootVerifierTest {
    private static final byte[] ELF = TestKernel.elf(true, 4096);

    @TempDir
    Path directory;

    private final Chunks chunks = new Chunks();
    private KvState state = KvState.EMPTY;
    private TestSigner owner;
    private Path jar;
    private byte[] signed;
    private ResolvedSpec vm;
    private BootVerifier verifier;

    private static final class Chunks implements ChunkSink, ChunkSource {
        private final Map<ChunkId, byte[]> all = new HashMap<>();
        private boolean unavailable;

        @Override
        public int put(ChunkId id, ByteBuffer raw) {
            byte[] copy = new byte[raw.remaining()];
            raw.get(raw.position(), copy);
            all.put(id, copy);
            return copy.length;
        }

        @Override
        public void sync() {}

        @Override
        public byte[] fetch(ChunkId id) throws IOException {
            if (unavailable) {
                throw new ChunkMissingException(id);
            }
            return all.get(id);
        }

        String store(byte[] file) throws IOException {
            ChunkId id = Blake3.hash(file);
            all.put(id, file.clone());
            return ManifestStore.write(
                            Manifest.builder(file.length)
                                    .add(0, file.length, id)
                                    .build(),
                            this)
                    .hex();
        }

        void copy(ChunkId manifest, Path target) throws IOException {
            PageRuns.materialise(ManifestStore.read(manifest, this), this, target);
        }
    }

    @BeforeEach
    void trustEverything() throws Exception {
        jar = Files.writeString(directory.resolve("ops.jar"), "one");
        owner = TestSigner.create(directory, "owner", TestSigner.EC);
        signed = owner.sign(TestKernel.efiImageOf(ELF));
        vm = booting(ELF, signed);
        apply(Kind.BOOT_CERTIFICATES.put("owner", Certificates.encode(owner.certificate())));
        apply(Kind.SIGNED_BUILDS.put("one", owner.sign(files())));
        // With a clock that runs ahead, every hash is cached.
        verifier = new BootVerifier(
                () -> CompletableFuture.completedStage(ClusterState.of(state)),
                new KernelSigners(chunks, chunks::copy, directory),
                new BuildFiles(jar.toString(), Clock.offset(Clock.systemUTC(), Duration.ofHours(1))),
                directory);
    }

    private String files() throws IOException {
        return new BuildFiles(jar.toString()).list();
    }

    private void apply(Op op) {
        long index = state.revision() + 1;
        state = state.apply(1, index, new Txn("test-" + index, List.of(), List.of(op)))
                .state();
    }

    /** The reference always claims the size and the SHA-256 of the genuine kernel, as a bundle could. */
    private ResolvedSpec booting(byte[] kernel, byte[] original) throws IOException {
        StoredFile file = new StoredFile(
                chunks.store(kernel), ELF.length, Sha256.of(ELF), original == null ? null : chunks.store(original));
        return spec(new ImageLinux(file, null, null, "/dev/vda", "ext4", "agent", ""), true);
    }

    private static ResolvedSpec spec(ImageLinux linux, boolean secureBoot) {
        MachineOptions extras = MachineOptions.builder()
                .persistentMemory(new PersistentMemory(8, 8, 0, false, 1, secureBoot, null))
                .build();
        return ResolvedSpec.builder()
                .name("cache")
                .memoryMib(128)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .extras(extras)
                .linux(linux)
                .build();
    }

    private void assertTrusted(ResolvedSpec spec) throws IOException {
        assertEquals(Optional.empty(), verifier.check(spec));
    }

    private void assertUntrusted(ResolvedSpec spec, String reason) throws IOException {
        String actual = verifier.check(spec).orElse("");
        assertTrue(actual.contains(reason), actual);
    }

    @Test
    void onlyTheSignedKernelIsTrusted() throws IOException {
        assertTrusted(vm);
        assertTrusted(booting(signed, null));
        assertUntrusted(booting(ELF, null), "is not signed");
        assertUntrusted(booting(ELF, TestKernel.efiImageOf(ELF)), "is not signed");
        assertUntrusted(spec(null, true), "does not boot Linux");

        byte[] other = ELF.clone();
        other[5000] ^= 1;
        assertUntrusted(booting(other, signed), "does not match its signed original");
        byte[] loader = TestKernel.efiImageOf(ELF);
        loader[0x202] = 0;
        assertUntrusted(booting(owner.sign(loader), null), "not a Linux kernel");
        signed[0x500] ^= 1;
        assertUntrusted(booting(ELF, signed), "altered after it was signed");
    }

    @Test
    void cachedKernelIsNotReadAgainButLosesTrustWithItsCertificate() throws IOException {
        chunks.unavailable = true;
        assertThrows(IOException.class, () -> verifier.check(vm));
        chunks.unavailable = false;
        assertTrusted(vm);
        chunks.unavailable = true;
        assertTrusted(vm);

        apply(Kind.BOOT_CERTIFICATES.delete("owner"));
        assertUntrusted(vm, "signer 'CN=owner' is not trusted");
        assertUntrusted(vm, "not signed by a trusted key");
    }

    @Test
    void changedFileNeedsItsOwnSignedList() throws Exception {
        assertTrusted(vm);
        SignedBuild first = owner.sign(files());
        FileTime modified = Files.getLastModifiedTime(jar);
        Object changed = Files.getAttribute(jar, "unix:ctime");
        while (changed.equals(Files.getAttribute(jar, "unix:ctime"))) {
            Files.setLastModifiedTime(Files.writeString(jar, "two"), modified);
        }
        assertUntrusted(vm, "differ from the signed list (ops.jar)");
        apply(Kind.SIGNED_BUILDS.put("two", new SignedBuild(files(), first.signature(), "")));
        assertUntrusted(vm, "ops.jar");
        apply(Kind.SIGNED_BUILDS.put(
                "two", TestSigner.create(directory, "other", TestSigner.EC).sign(files())));
        assertUntrusted(vm, "ops.jar");
        apply(Kind.SIGNED_BUILDS.put("two", owner.sign(files())));
        assertTrusted(vm);

        Files.delete(jar);
        assertUntrusted(vm, "ops.jar");
        Files.writeString(jar, "one");
        assertTrusted(vm);
    }

    @Test
    void directoriesOnTheClassPathAreCovered() throws IOException {
        BuildFiles build = new BuildFiles(directory.toString());
        String before = build.list();
        Files.writeString(jar, "two");
        assertNotEquals(before, build.list());
    }

    @Test
    void listThatOpensslSignedInTheDocumentedFormatIsAccepted() throws IOException {
        String list = "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed  ops.jar\n";
        Path text = Files.writeString(directory.resolve("text"), "stardust-build 1\n" + list);
        Path signature = directory.resolve("signature");
        TestSigner.run("openssl", "openssl dgst -sha256 -sign " + owner.key() + " -out " + signature + " " + text);
        apply(new Op.Put(
                "signed-builds/one",
                Json.write(Map.of(
                        "files",
                        list,
                        "signature",
                        Base64.getEncoder().encodeToString(Files.readAllBytes(signature))))));
        assertTrusted(vm);
    }

    @Test
    void ed25519AndTraditionalKeysSignLists() throws Exception {
        TestSigner edwards = TestSigner.create(directory, "edwards", "-newkey ed25519");
        Files.writeString(owner.key(), TestSigner.run("openssl", "openssl pkey -traditional -in " + owner.key()));
        for (TestSigner signer : List.of(edwards, owner)) {
            assertTrue(BuildSignature.verifies(
                    signer.sign(files()), signer.certificate().getPublicKey()));
        }
    }

    @Test
    void policyRequiresSecureBootOnTheHost() throws IOException {
        Path variable = directory.resolve("SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c");
        apply(ClusterSetting.HOST_SECURE_BOOT.set("on"));
        assertUntrusted(vm, "UEFI");
        Files.write(variable, new byte[] {6, 0, 0, 0, 0});
        assertUntrusted(vm, "UEFI");
        Files.write(variable, new byte[] {6, 0, 0, 0, 1});
        assertTrusted(vm);
    }

    @Test
    void configurationCoversTheInitrdAndTheCommandLineButNotTheKernel() throws IOException {
        String approved = BootVerifier.configuration(vm);
        assertEquals(
                Sha256.of("[null,null]") + ":" + Sha256.of("[\"/dev/vda\",\"ext4\",\"agent\",\"\",\"\",null,\"rw\"]"),
                approved);
        assertEquals(
                approved,
                BootVerifier.configuration(booting(signed, null).named("clone").withId("1")));
        assertNull(BootVerifier.configuration(spec(vm.linux(), false)));

        StoredFile file = vm.linux().kernel();
        ResolvedSpec updated = spec(vm.linux().withKernel(new KernelEntry("2", file, file, "")), true);
        ResolvedSpec shell = updated.withBoot(Boot.of(null, "init=/bin/sh"));
        assertNotEquals(approved, BootVerifier.configuration(updated));
        assertEquals(BootVerifier.configuration(updated), BootVerifier.approvingInitrd(approved, shell));
        assertNotEquals(BootVerifier.configuration(shell), BootVerifier.approvingInitrd(approved, shell));
    }
}
