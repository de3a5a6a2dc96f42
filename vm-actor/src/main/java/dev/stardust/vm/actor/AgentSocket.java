package dev.stardust.vm.actor;

import dev.stardust.vm.agent.GuestAgent;
import dev.stardust.vm.guest.AgentConnector;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/**
 * Connects the node to a VM's guest agent. The connection uses a Unix socket in the VM's directory: either the host
 * side of a virtio-serial port, or the VM's vsock socket.
 */
public final class AgentSocket {
    /** File name of the Unix socket that leads to the guest's vsock ports. */
    public static final String VSOCK = AgentConnector.VSOCK;

    private AgentSocket() {}

    /**
     * Connects and performs the handshake. If the agent does not respond, the connection is closed and its data is
     * discarded.
     *
     * @param folder the VM's directory, which contains the socket
     * @param threads executor for blocking socket calls
     */
    public static CompletionStage<GuestAgent> connect(Path folder, String vm, Executor threads) {
        return AgentConnector.connect(folder, vm, threads);
    }
}
