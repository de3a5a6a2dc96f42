package dev.stardust.vm.host;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stores the records of a host's VMs on disk, in one directory per VM that worker processes cannot reach. */
public final class VmRecords {
    private static final Logger LOG = LoggerFactory.getLogger(VmRecords.class);

    private final Path directory;

    public VmRecords(Path directory) {
        this.directory = directory;
    }

    public void save(VmRecord record) throws IOException {
        Files.createDirectories(directory.resolve(record.name()));
        if (record.state() == VmState.INCOMING) {
            Files.deleteIfExists(mark(record.name()));
        }
        SealedJson.writeSecret(file(record.name()), VmRecord.KIND, VmRecord.VERSION, record);
    }

    public void markStarted(String vm) throws IOException {
        Files.write(mark(vm), new byte[0]);
        NativeFile.syncDirectory(directory.resolve(vm));
    }

    /** Returns the VMs that a migration has created on this host, and whose start here is not on record. */
    public Set<String> unconfirmedArrivals() throws IOException {
        Set<String> found = new TreeSet<>();
        for (String vm : all().keySet()) {
            if (has(vm) && stored(vm).awaitsFirstStart() && Files.notExists(mark(vm))) {
                found.add(vm);
            }
        }
        return found;
    }

    public boolean has(String vm) {
        return Files.exists(file(vm));
    }

    public Optional<VmRecord> find(String vm) throws IOException {
        return has(vm) ? Optional.of(stored(vm).recovered(BootId.current(), Files.exists(mark(vm)))) : Optional.empty();
    }

    private VmRecord stored(String vm) throws IOException {
        return SealedJson.read(file(vm), VmRecord.KIND, VmRecord.VERSION, VmRecord.class);
    }

    /** Returns all records, by VM name. An unreadable record is logged and skipped. */
    public Map<String, VmRecord> all() throws IOException {
        Map<String, VmRecord> found = new TreeMap<>();
        for (String vm : names()) {
            try {
                find(vm).ifPresent(record -> found.put(vm, record));
            } catch (IOException e) {
                LOG.error("cannot read the record of VM {}: {}", vm, e.getMessage());
            }
        }
        return found;
    }

    public void delete(String vm) throws IOException {
        // Delete the record first, because a directory without a record is cleaned up as a leftover.
        Files.deleteIfExists(file(vm));
        FileTree.delete(directory.resolve(vm));
    }

    /** Returns the names of the VMs that have a directory, with or without a record. */
    public List<String> names() throws IOException {
        return folders(directory);
    }

    /** Returns the names of the subdirectories. */
    public static List<String> folders(Path parent) throws IOException {
        if (!Files.isDirectory(parent)) {
            return List.of();
        }
        try (Stream<Path> all = Files.list(parent)) {
            return all.filter(Files::isDirectory)
                    .map(each -> each.getFileName().toString())
                    .toList();
        }
    }

    private Path file(String vm) {
        return directory.resolve(vm).resolve("vm.json");
    }

    /** This file is created just before the guest of an incoming migration runs. */
    private Path mark(String vm) {
        return directory.resolve(vm).resolve("started");
    }

    public Optional<ResolvedSpec> spec(String vm) throws IOException {
        return find(vm).map(VmRecord::spec);
    }
}
