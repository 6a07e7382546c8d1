//! A file of the write-ahead log: one checksummed frame for each commit.
//!
//! A frame is its generation, its position among all frames since the store was opened, the length
//! of its content (eight bytes each, little endian), the content, and a CRC-32 of all that. A file
//! is written from its beginning again with each generation, because a sync is several times faster
//! if the file has not grown. What earlier generations have left is ignored.

use redb::StorageBackend;

use super::StoreError;

const HEADER_BYTES: usize = 24;
const CHECKSUM_BYTES: usize = 4;
/// A frame with more content is written in parts, because a copy could take tens of megabytes.
const JOINED_BYTES_MAX: usize = 16 << 10;
/// A file grows in steps of this size.
const GROWTH_BYTES: u64 = 128 << 10;

/// One file, and how far the current generation has come in it.
#[derive(Debug)]
pub(super) struct LogFile {
    file: Box<dyn StorageBackend>,
    len: u64,
    end: u64,
}

/// Where a frame belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameId {
    pub(super) generation: u64,
    pub(super) position: u64,
}

impl LogFile {
    pub(super) fn new(file: impl StorageBackend) -> Result<Self, StoreError> {
        let len = file.len().map_err(StoreError::from_io)?;
        Ok(Self { file: Box::new(file), len, end: 0 })
    }

    /// Makes the next frame the file's first.
    pub(super) const fn rewind(&mut self) {
        self.end = 0;
    }

    /// Appends a frame and waits until it is durable.
    pub(super) fn append(&mut self, id: FrameId, content: &[u8]) -> Result<(), StoreError> {
        let header = [id.generation, id.position, content.len() as u64].map(u64::to_le_bytes);
        let header = header.as_flattened();
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(header);
        checksum.update(content);
        let mut tail = checksum.finalize().to_le_bytes().to_vec();
        let end = self.end + (HEADER_BYTES + content.len() + CHECKSUM_BYTES) as u64;
        if end > self.len {
            self.len = end.next_multiple_of(GROWTH_BYTES);
            self.file.set_len(self.len).map_err(StoreError::from_io)?;
            // The zeros make the file system allocate the space now.
            tail.resize(CHECKSUM_BYTES + (self.len - end) as usize, 0);
        }
        let parts = [header, content, &tail];
        let joined = (content.len() <= JOINED_BYTES_MAX).then(|| parts.concat());
        let mut offset = self.end;
        for part in joined.as_deref().map_or(parts.to_vec(), |frame| vec![frame]) {
            self.file.write(offset, part).map_err(StoreError::from_io)?;
            offset += part.len() as u64;
        }
        self.end = end;
        self.file.sync_data().map_err(StoreError::from_io)
    }

    /// The positions and contents of a generation's frames, up to the last whole one.
    pub(super) fn read(&self, generation: u64) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
        let mut bytes = vec![0; self.len as usize];
        self.file.read(0, &mut bytes).map_err(StoreError::from_io)?;
        let mut rest = bytes.as_slice();
        let mut frames = Vec::new();
        while let Some((position, content)) = frame(rest, generation) {
            rest = &rest[HEADER_BYTES + content.len() + CHECKSUM_BYTES..];
            frames.push((position, content.to_vec()));
        }
        // A crash can tear the last frame only.
        if (0..rest.len()).any(|start| frame(&rest[start..], generation).is_some()) {
            return Err(damaged());
        }
        Ok(frames)
    }
}

/// The error for a log that lacks commits before its last one.
pub(super) fn damaged() -> StoreError {
    StoreError::Corrupt("commits are missing from its log".into())
}

/// The position and the content of the frame with which `bytes` begin, if it is whole.
fn frame(bytes: &[u8], generation: u64) -> Option<(u64, &[u8])> {
    let rest = bytes.strip_prefix(&generation.to_le_bytes())?;
    let (position, rest) = rest.split_first_chunk()?;
    let (len, rest) = rest.split_first_chunk()?;
    let (content, rest) = rest.split_at_checked(usize::try_from(u64::from_le_bytes(*len)).ok()?)?;
    let checksum = crc32fast::hash(&bytes[..HEADER_BYTES + content.len()]);
    rest.starts_with(&checksum.to_le_bytes()).then_some((u64::from_le_bytes(*position), content))
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    /// A file with three frames of ten bytes, which follow two longer ones of an older generation.
    fn log() -> LogFile {
        let mut log = LogFile::new(InMemoryBackend::new()).expect("memory has a length");
        for (generation, count, len) in [(5, 2, 100), (7, 3, 10)] {
            log.rewind();
            for position in 0..count {
                let content = vec![position as u8; len];
                log.append(FrameId { generation, position }, &content).expect("appended");
            }
        }
        log
    }

    #[test]
    fn a_torn_last_frame_is_dropped_and_a_damaged_earlier_one_is_an_error() {
        let frames: Vec<_> = (0..3).map(|position| (position, vec![position as u8; 10])).collect();
        assert_eq!(log().read(7).expect("read"), frames);
        assert_eq!(log().read(9).expect("read"), []);
        let frame_bytes = (HEADER_BYTES + 10 + CHECKSUM_BYTES) as u64;
        for offset in 0..3 * frame_bytes {
            let log = log();
            let mut byte = [0];
            log.file.read(offset, &mut byte).expect("read");
            log.file.write(offset, &[!byte[0]]).expect("written");
            let expected = (offset >= 2 * frame_bytes).then(|| frames[..2].to_vec());
            assert_eq!(log.read(7).ok(), expected, "byte {offset}");
        }
    }
}
