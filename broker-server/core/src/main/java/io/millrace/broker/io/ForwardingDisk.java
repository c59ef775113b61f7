package io.millrace.broker.io;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** Passes every call to another disk. A decorator overrides only the calls that it changes. */
public abstract class ForwardingDisk implements Disk {

  protected final Disk disk;

  protected ForwardingDisk(Disk disk) {
    this.disk = disk;
  }

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    return disk.open(path, create);
  }

  @Override
  public List<Path> list(Path directory) throws IOException {
    return disk.list(directory);
  }

  @Override
  public boolean exists(Path path) {
    return disk.exists(path);
  }

  @Override
  public boolean isDirectory(Path path) {
    return disk.isDirectory(path);
  }

  @Override
  public void createDirectory(Path directory) throws IOException {
    disk.createDirectory(directory);
  }

  @Override
  public void delete(Path path) throws IOException {
    disk.delete(path);
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    disk.rename(from, to);
  }

  @Override
  public void syncDirectory(Path directory) throws IOException {
    disk.syncDirectory(directory);
  }

  @Override
  public long usableBytes(Path path) throws IOException {
    return disk.usableBytes(path);
  }

  @Override
  public long totalBytes(Path path) throws IOException {
    return disk.totalBytes(path);
  }

  @Override
  public String bootId() {
    return disk.bootId();
  }

  @Override
  public String pageCacheId(Path directory) throws IOException {
    return disk.pageCacheId(directory);
  }

  @Override
  public String fileSystemId(Path directory) throws IOException {
    return disk.fileSystemId(directory);
  }

  @Override
  public boolean isShared() {
    return disk.isShared();
  }

  @Override
  public WriteBufferPool writeBuffers() {
    return disk.writeBuffers();
  }
}
