package dev.stardust.vm.host.service;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.Leftovers;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Takes over the VMs that a restarted node finds, by running the recovery of their hooks. Methods block. */
record VmAdoption(HostServices host) {
    private static final Logger LOG = LoggerFactory.getLogger(VmAdoption.class);

    private boolean runs(VmRecord vm, Set<String> running) {
        return running.contains(vm.name()) && !host.isAsleep(vm.name());
    }

    /** See {@link LocalVmHost#removeLeftovers}. */
    void removeLeftovers(Set<String> running) throws IOException {
        host.hooks.removeLeftovers(host.records.all().values().stream()
                .filter(vm -> runs(vm, running))
                .toList());
        Set<String> known = new TreeSet<>(host.records.names());
        known.addAll(VmRecords.folders(DataLayout.vms(host.data)));
        for (String vm : known) {
            if (!host.records.has(vm) && !running.contains(vm) && !Files.isSymbolicLink(host.directory(vm))) {
                LOG.info("removing leftover files of VM {}", vm);
                Leftovers leftovers = new Leftovers(host.data);
                leftovers.delete(DataLayout.records(host.data).resolve(vm));
                leftovers.delete(host.directory(vm), files -> host.deleteFiles(vm));
            }
        }
    }

    /** See {@link LocalVmHost#resume}. */
    void resume(Set<String> running) throws IOException {
        host.inheritHypervisors(running);
        for (VmRecord vm : host.records.all().values()) {
            VmRecord actual = host.hooks.recover(vm, runs(vm, running));
            if (!actual.equals(vm)) {
                VmHooks.attempt(vm, () -> {
                    host.records.save(actual);
                    return actual;
                });
            }
        }
    }

    /** See {@link LocalVmHost#recoverMoves}. */
    void recoverOperations(Predicate<VmRecord> assigned) throws IOException {
        host.records.all().values().forEach(vm -> host.hooks.recoverOperation(vm, assigned.test(vm)));
    }
}
