package dev.stardust.vm.machine.container;

import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.nio.file.Path;
import java.util.List;

/**
 * A container whose files and networks are prepared.
 *
 * @param machine the request that its worker has received
 * @param layers the files of its layers, lowest first
 * @param writableOffset the position of the ext4 file system on its root disk
 * @param address the IP configuration of its first interface in the guest agent's format, or null
 * @param autoRemoved whether it is removed when it stops, so that its root disk need not survive a crash
 * @param linkLocal the link-local addresses that it may reach through passt
 */
record ContainerPlan(
        ResolvedSpec spec,
        CreateMachine machine,
        List<Path> layers,
        long writableOffset,
        String address,
        boolean autoRemoved,
        LinkLocal linkLocal) {}
