package dev.stardust.hypervisor.virtio.scsi;

import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceHost;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.IoTask;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import java.io.IOException;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A virtio SCSI controller (virtio 1.2, section 5.6) with a single read-only CD drive. The disc is a {@link
 * BlockBackend}, which is closed with the device. The event queue is unused, because the disc never changes.
 */
public final class ScsiDevice implements VirtioDevice {
    /** The virtio device id. */
    public static final int DEVICE_ID = 8;

    static final int QUEUE_SIZE = 128;

    static final int CONTROL_QUEUE = 0;
    static final int EVENT_QUEUE = 1;
    static final int REQUEST_QUEUE = 2;

    private static final int QUEUES = 3;
    private static final Logger LOG = LoggerFactory.getLogger(ScsiDevice.class);

    private final String serial;
    private final BlockBackend disc;
    private final ScsiConfig config = new ScsiConfig();
    private final CdRom cd;
    private final ScsiControl control;
    private final ScsiRequest request;
    private final ScsiMetrics metrics = new ScsiMetrics();
    private final LongSupplier clockNs;
    private final Command command = new Command();
    private DeviceHost host;

    /** Whether a command is in flight. It owns the drive's state, so all other requests wait. */
    private boolean busy;

    private boolean controlWaits;
    private boolean failing;
    private boolean closed;

    /**
     * Creates a controller with its drive.
     *
     * @param iso the disc; a partial 2048-byte block at its end is hidden from the guest
     * @param serial the drive's serial number, at most 20 bytes of ASCII
     * @throws IllegalArgumentException if the disc is smaller than one block
     */
    public ScsiDevice(BlockBackend iso, String serial) {
        this(iso, serial, System::nanoTime);
    }

    ScsiDevice(BlockBackend iso, String serial, LongSupplier clockNs) {
        long blocks = iso.sizeBytes() / CdPages.BLOCK_SIZE;
        if (blocks < 1) {
            throw new IllegalArgumentException("the CD image has only " + iso.sizeBytes()
                    + " bytes, but needs at least " + CdPages.BLOCK_SIZE + ". Check that the file is an ISO image");
        }
        this.serial = new BlockSettings(serial, true).serial();
        this.clockNs = clockNs;
        disc = iso;
        cd = new CdRom(serial, blocks);
        control = new ScsiControl(cd);
        request = new ScsiRequest(cd, iso, config);
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public int queueCount() {
        return QUEUES;
    }

    @Override
    public int queueMaxSize(int queue) {
        return QUEUE_SIZE;
    }

    @Override
    public long readConfig(long offset, int width) {
        return config.read(offset, width);
    }

    @Override
    public void writeConfig(long offset, int width, long value) {
        config.write(offset, width, value);
    }

    @Override
    public void attach(DeviceHost newHost) {
        host = newHost;
    }

    @Override
    public void activate(long features) {
        // The device has no features to negotiate.
    }

    @Override
    public void reset() {
        config.reset();
        cd.reset();
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            try {
                disc.close();
            } catch (IOException e) {
                LOG.warn("cannot close the disc of {}: {}", serial, e.toString());
            }
        }
    }

    @Override
    public DeviceMetrics metrics() {
        return metrics.read();
    }

    @Override
    public void serve(int queue, DeviceQueue requests) {
        if (queue == EVENT_QUEUE) {
            return;
        }
        if (queue == CONTROL_QUEUE) {
            controlWaits = busy;
        } else {
            completeFinished(requests);
        }
        while (!busy) {
            if (controlWaits) {
                controlWaits = false;
                host.wake(CONTROL_QUEUE);
                host.wake(REQUEST_QUEUE);
                return;
            }
            DescriptorChain chain = requests.next();
            if (chain == null) {
                return;
            }
            if (queue == CONTROL_QUEUE) {
                requests.used(chain, control.answer(chain));
                requests.publish();
            } else {
                busy = true;
                command.assign(chain);
                requests.start(command);
                completeFinished(requests);
            }
            if (requests.turnIsOver()) {
                return;
            }
        }
    }

    private void completeFinished(DeviceQueue requests) {
        if (busy && command.isDone()) {
            busy = false;
            requests.used(command.chain(), request.writtenBytes());
            requests.publish();
        }
    }

    @Override
    public void settle(int queue, DeviceQueue requests) {
        if (queue == REQUEST_QUEUE) {
            try {
                completeFinished(requests);
            } finally {
                requests.undo(busy ? 1 : 0);
                busy = false;
                controlWaits = false;
            }
        }
    }

    private final class Command extends IoTask {
        @Override
        protected void perform() {
            execute(chain());
        }
    }

    private void execute(DescriptorChain chain) {
        long startNs = clockNs.getAsLong();
        boolean good = request.answer(chain);
        metrics.command(good);
        if (good && request.readDisc()) {
            metrics.read(request.transferredBytes(), clockNs.getAsLong() - startNs);
            failing = false;
        } else if (request.failure() != null && !failing) {
            failing = true;
            LOG.warn("CD {} cannot be read", serial, request.failure());
        }
    }

    @Override
    public byte[] save() {
        return new ScsiState(config.cdbSize(), config.senseSize(), cd.attention(), cd.blocks()).toBytes();
    }

    @Override
    public void restore(byte[] bytes) {
        ScsiState state = ScsiState.parse(bytes);
        if (state.blocks() != cd.blocks()) {
            throw new IllegalArgumentException(
                    "the saved state is for a CD of " + state.blocks() + " blocks, but this CD has " + cd.blocks());
        }
        config.setSizes(state.senseSize(), state.cdbSize());
        cd.setAttention(state.attention());
    }
}
