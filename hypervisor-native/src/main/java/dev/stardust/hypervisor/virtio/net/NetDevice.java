package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.virtio.DeviceHost;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.Wakeup;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * A virtio network device (virtio 1.2, section 5.1) backed by a {@link NetBackend}, which is closed with the device.
 * After a restore, it asks the guest driver to announce its MAC address, so that switches learn the VM's new location.
 */
public final class NetDevice implements VirtioDevice, AutoCloseable {
    static final int DEVICE_ID = 1;
    static final int QUEUE_SIZE = 256;
    private static final long CLONE_MUTE_TIMEOUT_NS = TimeUnit.SECONDS.toNanos(20);
    static final int RECEIVE = 0;
    static final int TRANSMIT = 1;
    static final int CONTROL = 2;

    private static final int CONTROL_QUEUE_SIZE = 64;
    private static final int QUEUES = 3;
    private static final long OWN_FEATURES = NetFeatures.MTU
            | NetFeatures.MAC
            | NetFeatures.MRG_RXBUF
            | NetFeatures.STATUS
            | NetFeatures.CTRL_VQ
            | NetFeatures.CTRL_RX
            | NetFeatures.GUEST_ANNOUNCE
            | NetFeatures.CTRL_MAC_ADDR;

    private final NetBackend backend;
    private final NetConfig config;
    private final byte[] initialMac;
    private final NetMetrics metrics = new NetMetrics();
    private final FrameLimit receiveLimit;
    private final FrameLimit transmitLimit;
    private final ReceiveHandler receiver;
    private final TransmitHandler transmitter;
    private final ControlHandler control;
    private DeviceHost host;
    private boolean restored;
    private boolean announcePending;
    private final LongSupplier clockNs;
    private boolean ofCopy;
    private long restoredNs;

    /** Creates a device with its link up. The backend is closed with the device. */
    public NetDevice(NetBackend backend, NetSettings settings) {
        this(backend, settings, System::nanoTime);
    }

    NetDevice(NetBackend backend, NetSettings settings, LongSupplier clockNs) {
        this.backend = backend;
        this.clockNs = clockNs;
        initialMac = settings.mac();
        config = new NetConfig(initialMac, settings.mtu());
        receiveLimit = new FrameLimit(settings.receiveLimit(), clockNs);
        transmitLimit = new FrameLimit(settings.transmitLimit(), clockNs);
        BackendErrorLog trouble = new BackendErrorLog(settings.macText());
        receiver = new ReceiveHandler(backend, receiveLimit, metrics.receive, trouble);
        transmitter = new TransmitHandler(backend, transmitLimit, metrics.transmit, trouble, QUEUE_SIZE);
        control = new ControlHandler(config);
    }

    @Override
    public DeviceMetrics metrics() {
        return metrics.read();
    }

    /** Sets the link state and notifies the driver. Frames are dropped while the link is down. Thread-safe. */
    public void setLink(boolean up) {
        config.setStatus(NetConfig.STATUS_LINK_UP, up);
        host.configChanged();
    }

    /** Replaces the rate limits. Thread-safe. */
    public void setLimits(RateLimit receive, RateLimit transmit) {
        receiveLimit.set(receive);
        transmitLimit.set(transmit);
        host.wake(RECEIVE);
        host.wake(TRANSMIT);
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public long features() {
        return OWN_FEATURES | (backend.offloads() & NetFeatures.OFFLOADS);
    }

    @Override
    public int queueCount() {
        return QUEUES;
    }

    @Override
    public int queueMaxSize(int queue) {
        return queue == CONTROL ? CONTROL_QUEUE_SIZE : QUEUE_SIZE;
    }

    @Override
    public long readConfig(long offset, int width) {
        return config.read(offset, width);
    }

    @Override
    public void writeConfig(long offset, int width, long value) {
        // A modern driver changes its address by the control queue only.
    }

    @Override
    public void attach(DeviceHost newHost) {
        host = newHost;
    }

    @Override
    public List<Wakeup> wakeups() {
        return List.of(
                new Wakeup(backend.readableFd(), RECEIVE),
                new Wakeup(receiveLimit.timerFd(), RECEIVE),
                new Wakeup(backend.writableFd(), TRANSMIT),
                new Wakeup(transmitLimit.timerFd(), TRANSMIT));
    }

    @Override
    public void activate(long features) {
        backend.useOffloads(features & NetFeatures.OFFLOADS);
        receiver.activate(features);
        transmitter.activate(features);
        control.activate(features);
        if (restored && (features & NetFeatures.GUEST_ANNOUNCE) != 0) {
            config.setStatus(NetConfig.STATUS_ANNOUNCE, true);
            announcePending = true;
        }
        restored = false;
    }

    @Override
    public void reset() {
        receiver.reset();
        transmitter.reset();
        config.setMac(initialMac);
        config.setStatus(NetConfig.STATUS_ANNOUNCE, false);
        restored = false;
        announcePending = false;
    }

    @Override
    public void serve(int queue, DeviceQueue requests) {
        if (announcePending) {
            // The driver can be interrupted only now that the transport is fully restored.
            announcePending = false;
            host.configChanged();
        }
        boolean connected = config.has(NetConfig.STATUS_LINK_UP);
        switch (queue) {
            case RECEIVE -> receiver.serve(requests, connected);
            case TRANSMIT -> transmitter.serve(requests, connected && !isCloneAwaitingMac());
            default -> control.serve(requests);
        }
    }

    @Override
    public byte[] save() {
        return new NetState(config.mac(), config.mtu(), config.has(NetConfig.STATUS_LINK_UP)).toBytes();
    }

    @Override
    public void restore(byte[] state) {
        NetState saved = NetState.parse(state);
        if (saved.mtu() != config.mtu()) {
            throw new IllegalArgumentException("the saved state is for a network device with an MTU of " + saved.mtu()
                    + ", but this device has " + config.mtu());
        }
        config.setMac(saved.mac());
        config.setStatus(NetConfig.STATUS_LINK_UP, saved.linkUp());
        restored = true;
        restoredNs = clockNs.getAsLong();
    }

    /**
     * Declares that the state of another VM will be restored and that the guest will then get this device's MAC
     * address. Until that happens or a timeout expires, outgoing frames are dropped. Otherwise switches would send the
     * other VM's traffic here.
     */
    public void expectCopy() {
        ofCopy = true;
    }

    private boolean isCloneAwaitingMac() {
        ofCopy = ofCopy
                && !Arrays.equals(config.mac(), initialMac)
                && clockNs.getAsLong() - restoredNs < CLONE_MUTE_TIMEOUT_NS;
        return ofCopy;
    }

    /** Closes the timers and the backend. Call after serving has stopped. Idempotent. */
    @Override
    public void close() {
        receiveLimit.close();
        transmitLimit.close();
        backend.close();
    }
}
