package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.agent.FileSlot;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.SecretVersion;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/**
 * Delivers secrets to guests. Values are decrypted for each use, and never stored on the host.
 *
 * @param store null on a host that belongs to no cluster
 * @param threads runs the blocking calls
 */
record GuestSecrets(SecretStore store, Executor threads) {
    private static final int PERMISSIONS = 07777;

    @FunctionalInterface
    private interface Reader<T> {
        T read(SecretVersion stored, InputStream value) throws IOException;
    }

    /** Returns the command with the values in place of the placeholders of the workload, which may be null. */
    CompletionStage<GuestCommand> revealed(GuestCommand command, Workload workload) {
        if (workload == null || workload.secretUses().stream().noneMatch(SecretUse::replacesText)) {
            return CompletableFuture.completedStage(command);
        }
        UnaryOperator<String> reveal = text -> workload.secretUses().stream()
                .filter(use -> use.replacesText() && use.placeholder().equals(text))
                .findFirst()
                .map(this::text)
                .orElse(text);
        return CompletableFuture.supplyAsync(
                () -> {
                    Map<String, String> variables = new HashMap<>(command.variables());
                    Map<String, String> listed = new HashMap<>();
                    workload.secretUses().stream()
                            .filter(use -> use.variables() != null)
                            .forEach(use -> listed.putAll(variables(use)));
                    variables.replaceAll((name, value) -> value.equals(SecretUse.FROM_VARIABLES)
                            ? listed.getOrDefault(name, "")
                            : reveal.apply(value));
                    return new GuestCommand(
                            command.arguments().stream().map(reveal).toList(),
                            variables,
                            command.folder(),
                            command.user(),
                            command.terminal(),
                            command.input());
                },
                threads);
    }

    private String text(SecretUse use) {
        return read(use, (stored, value) -> text(value, use.variables() != null));
    }

    private static String text(InputStream value, boolean allowsZeros) throws IOException {
        byte[] bytes = value.readAllBytes();
        String text = new String(bytes, StandardCharsets.UTF_8);
        if ((!allowsZeros && text.indexOf(0) >= 0) || !Arrays.equals(bytes, text.getBytes(StandardCharsets.UTF_8))) {
            throw new IOException(
                    "a variable or an argument must be UTF-8 text without zero bytes. Deliver it as a file");
        }
        return text;
    }

    /** Each variable is a line, or ends with a zero byte if the secret has any. */
    private Map<String, String> variables(SecretUse use) {
        String text = text(use).replaceFirst("^\uFEFF", "");
        Map<String, String> all = new HashMap<>();
        (text.indexOf(0) >= 0 ? Stream.of(text.split("\0")) : text.lines())
                .map(line -> line.split("=", 2))
                .filter(pair -> pair.length == 2)
                .forEach(pair -> all.put(pair[0], pair[1]));
        return all;
    }

    /** Returns the content of each file in {@code /run/secrets}. */
    CompletionStage<Map<String, byte[]>> files(Workload workload) {
        return CompletableFuture.supplyAsync(
                () -> {
                    Map<String, byte[]> files = new LinkedHashMap<>(SecretFiles.read(workload.secrets()));
                    workload.secretUses().stream()
                            .filter(use -> use.name() != null)
                            .forEach(use -> files.put(use.name(), read(use, (stored, value) -> value.readAllBytes())));
                    return files;
                },
                threads);
    }

    /** Mounts a file or a directory, unless the guest has it. A guest that has migrated therefore needs no value. */
    CompletionStage<Void> mount(GuestAgent agent, int number, SecretUse use) {
        FileSlot slot = new FileSlot(agent, number);
        return slot.isMounted()
                .thenCompose(mounted -> mounted
                        ? CompletableFuture.completedStage(null)
                        : CompletableFuture.supplyAsync(
                                        () -> read(use, (stored, value) -> send(slot, use.file(), stored, value)),
                                        threads)
                                .thenCompose(rank -> slot.mount(use.file(), rank)));
    }

    /** Returns the rank of the version that was sent. */
    private static long send(FileSlot slot, SecretUse.GuestFile file, SecretVersion stored, InputStream value)
            throws IOException {
        if (!stored.directory()) {
            slot.put(new FileSlot.Entry("", false, null, file.mode(), file.uid(), file.gid()), value);
            return stored.rank();
        }
        try (TarArchiveInputStream tar =
                new TarArchiveInputStream(new GZIPInputStream(value), StandardCharsets.UTF_8.name())) {
            for (TarArchiveEntry entry = tar.getNextEntry(); entry != null; entry = tar.getNextEntry()) {
                slot.put(
                        new FileSlot.Entry(
                                entry.getName().replaceAll("^\\./|/$", ""),
                                entry.isDirectory(),
                                entry.isSymbolicLink() ? entry.getLinkName() : null,
                                entry.getMode() & PERMISSIONS,
                                entry.getLongUserId(),
                                entry.getLongGroupId()),
                        entry.isDirectory() ? InputStream.nullInputStream() : tar);
            }
        }
        return stored.rank();
    }

    private <T> T read(SecretUse use, Reader<T> reader) {
        try {
            if (store == null) {
                throw new IOException("this host belongs to no cluster");
            }
            SecretVersion stored = use.isKeptInVolume() ? store.findLatest(use.key()) : store.find(use.key());
            try (InputStream value = store.open(use.key(), stored)) {
                return reader.read(stored, value);
            }
        } catch (IOException | CompletionException e) {
            throw new CompletionException(
                    new IOException("cannot deliver the secret " + use.secret() + ": " + Causes.text(e), e));
        }
    }
}
