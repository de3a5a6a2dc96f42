package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;

/**
 * The response to one exchange with a VM's console.
 *
 * @param data the guest's output since the previous exchange
 * @param taken how many input bytes were accepted; the client must send the rest again
 * @param ended whether the console has closed because the VM stopped or migrated
 * @param sized whether the client may set the console's terminal size
 * @param error the reason for a failure; empty on success
 */
public record ConsoleOutput(byte[] data, int taken, boolean ended, boolean sized, String error)
        implements ClusterMessage {
    public static ConsoleOutput failed(String error) {
        return new ConsoleOutput(new byte[0], 0, true, false, error);
    }
}
