/* Maintains /dev/disk/by-id with the names that udev uses, so that guests without udev have stable disk names too. */
#ifndef STARDUST_DISKLINKS_H
#define STARDUST_DISKLINKS_H

/* Links all disks and partitions, and follows those that appear or disappear later. */
void disk_links_begin(void);
/* Links one disk or partition, such as "vdb1". Does nothing for a device without a serial number. */
void disk_link(const char *device);

#endif
